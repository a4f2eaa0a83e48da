//! Introspection: the fields `__schema` and `__type`.

use super::document::definitions::{FieldDefinition, TypeRef, Types, definitions};
use super::request::Asked;
use super::schema::{check, check_arguments};
use serde_json::{Map, Value, json};
use std::cell::Cell;
use std::sync::LazyLock;

/// The types that describe types.
const TYPES: &str = "
    scalar string
    scalar bool
    type Query { __schema: __Schema __type(name: string!): __Type }
    type __Schema {
        directives: [__Directive!]! mutationType: __Type queryType: __Type! subscriptionType: __Type types: [__Type!]!
    }
    type __Type {
        description: string! enumValues(includeDeprecated: bool): [__EnumValue!]! fields(includeDeprecated: bool): [__Field!]!
        inputFields: [__InputValue!]! interfaces: [__Type!]! kind: string! name: string ofType: __Type possibleTypes: [__Type!]!
    }
    type __Field {
        args: [__InputValue!]! deprecationReason: string! description: string! isDeprecated: bool! name: string! type: __Type!
    }
    type __InputValue { defaultValue: string description: string! name: string! type: __Type! }
    type __EnumValue { deprecationReason: string! description: string! isDeprecated: bool! name: string! }
    type __Directive { args: [__InputValue!]! description: string! locations: [string!]! name: string! }";

static OF_TYPES: LazyLock<Types> =
    LazyLock::new(|| definitions(TYPES).expect("the types can be read"));

/// Members of one answer. Types refer to types, so a short request could ask for any number.
const MEMBERS_MAX: usize = 200_000;

/// Answers a top-level field; `None` if it is not one of introspection.
pub fn answer(types: &Types, asked: &Asked) -> Option<Result<Value, String>> {
    let definition = OF_TYPES["Query"].fields.iter().find(|field| field.name == asked.name)?;
    Some(checked(definition, asked).and_then(|()| {
        let mirror = Mirror { types, left: Cell::new(MEMBERS_MAX) };
        let fields = asked.fields.as_deref().unwrap_or_default();
        let shown = match asked.arguments.get("name").and_then(Value::as_str) {
            Some(name) => mirror.named(name, fields),
            None => mirror.schema(fields),
        };
        if mirror.left.get() == 0 {
            return Err(format!("the query selects more than {MEMBERS_MAX} fields"));
        }
        Ok(shown)
    }))
}

fn checked(definition: &FieldDefinition, asked: &Asked) -> Result<(), String> {
    if definition.arguments.is_empty() && !asked.arguments.is_empty() {
        return Err(format!("error parsing args for {:?}: unexpected args", asked.name));
    }
    check_arguments(definition, asked)?;
    check(&OF_TYPES, &definition.of, asked)
}

struct Mirror<'a> {
    types: &'a Types,
    /// Members that the answer may still have.
    left: Cell<usize>,
}

impl Mirror<'_> {
    /// An object with the requested fields. `member` makes a value from a name and its selection.
    fn object(
        &self,
        name: &str,
        asked: &[Asked],
        member: impl Fn(&str, &[Asked]) -> Value,
    ) -> Value {
        let mut out = Map::new();
        for field in asked {
            self.left.set(self.left.get().saturating_sub(1));
            if self.left.get() == 0 {
                break;
            }
            let value = match field.name.as_str() {
                "__typename" => name.into(),
                known => member(known, field.fields.as_deref().unwrap_or_default()),
            };
            out.insert(field.key.clone(), value);
        }
        Value::Object(out)
    }

    fn schema(&self, asked: &[Asked]) -> Value {
        self.object("__Schema", asked, |field, asked| match field {
            "queryType" => self.named("Query", asked),
            "mutationType" => self.named("Mutation", asked),
            "types" => self.types.keys().map(|name| self.named(name, asked)).collect(),
            "directives" => self.directives(asked),
            _ => Value::Null,
        })
    }

    /// Null when there is no type of that name.
    pub(crate) fn named(&self, name: &str, asked: &[Asked]) -> Value {
        let Some(definition) = self.types.get(name) else { return Value::Null };
        self.object("__Type", asked, |field, asked| match field {
            "kind" => if definition.is_scalar { "SCALAR" } else { "OBJECT" }.into(),
            "name" => name.into(),
            "fields" => definition.fields.iter().map(|field| self.field(field, asked)).collect(),
            other => of_any_type(other),
        })
    }

    fn reference(&self, of: &TypeRef, asked: &[Asked]) -> Value {
        let (kind, of) = match of {
            TypeRef::Named(name) => return self.named(name, asked),
            TypeRef::List(of) => ("LIST", of),
            TypeRef::Required(of) => ("NON_NULL", of),
        };
        self.object("__Type", asked, |field, asked| match field {
            "kind" => kind.into(),
            "ofType" => self.reference(of, asked),
            other => of_any_type(other),
        })
    }

    fn field(&self, definition: &FieldDefinition, asked: &[Asked]) -> Value {
        self.object("__Field", asked, |field, asked| match field {
            "name" => definition.name.as_str().into(),
            "type" => self.reference(&definition.of, asked),
            "args" => definition
                .arguments
                .iter()
                .map(|(name, of)| self.argument(name, "", of, asked))
                .collect(),
            "isDeprecated" => false.into(),
            _ => "".into(),
        })
    }

    fn argument(&self, name: &str, description: &str, of: &TypeRef, asked: &[Asked]) -> Value {
        self.object("__InputValue", asked, |field, asked| match field {
            "name" => name.into(),
            "description" => description.into(),
            "type" => self.reference(of, asked),
            _ => Value::Null,
        })
    }

    /// The directives that `request.rs` supports.
    fn directives(&self, asked: &[Asked]) -> Value {
        let condition = TypeRef::Required(Box::new(TypeRef::Named("bool".into())));
        let one = |name: &str, does: &str, when: &str| {
            self.object("__Directive", asked, |field, asked| match field {
                "name" => name.into(),
                "description" => {
                    format!("Directs the executor to {does} this field or fragment only when the `if` argument is true.").into()
                }
                "locations" => json!(["FIELD", "FRAGMENT_SPREAD", "INLINE_FRAGMENT"]),
                _ => json!([self.argument("if", when, &condition, asked)]),
            })
        };
        json!([
            one("include", "include", "Included when true."),
            one("skip", "skip", "Skipped when true.")
        ])
    }
}

/// The default of a member of `__Type`.
fn of_any_type(field: &str) -> Value {
    match field {
        "description" => "".into(),
        "name" | "ofType" => Value::Null,
        _ => json!([]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::graphql::request::read;

    fn asked(query: &str) -> Result<Value, String> {
        let text = "scalar int type Query { t(of: int!): [T!] } type T { a: int! t: T } type W { a: W b: W c: W }";
        let types = definitions(text).unwrap();
        let field = read(query, Map::new())?.fields.remove(0);
        answer(&types, &field).expect("a field of introspection")
    }

    #[test]
    fn a_schema_describes_itself() {
        let schema = asked(
            "{__schema{queryType{name fields{name args{name type{kind ofType{name}}}}} mutationType{name} types{kind name}}}",
        );
        let of = json!([{"name": "of", "type": {"kind": "NON_NULL", "ofType": {"name": "int"}}}]);
        let types = json!(
            [["OBJECT", "Query"], ["OBJECT", "T"], ["OBJECT", "W"], ["SCALAR", "int"]]
                .map(|[kind, name]| json!({"kind": kind, "name": name}))
        );
        let query = json!({"name": "Query", "fields": [{"name": "t", "args": of}]});
        assert_eq!(schema, Ok(json!({"queryType": query, "mutationType": null, "types": types})));
        let of_type = asked(
            "{__type(name:\"T\"){__typename fields(includeDeprecated:true){type{name ofType{name fields{name}}}}}}",
        );
        let fields = json!([{"type": {"name": null, "ofType": {"name": "int", "fields": []}}}, {"type": {"name": "T", "ofType": null}}]);
        assert_eq!(of_type, Ok(json!({"__typename": "__Type", "fields": fields})));
        assert_eq!(asked("{__type(name:\"U\"){name}}"), Ok(Value::Null));
    }

    #[test]
    fn what_cannot_be_asked_is_refused() {
        for (query, why) in [
            ("{__type{name}}", "error parsing args for \"__type\": name: not a string"),
            (
                "{__schema(x:1){queryType{name}}}",
                "error parsing args for \"__schema\": unexpected args",
            ),
            ("{__type(name:\"T\"){name(x:1)}}", "error parsing args for \"name\": unexpected args"),
            ("{__schema{queryType}}", "object field must have selections"),
        ] {
            assert_eq!(asked(query).unwrap_err(), why, "{query}");
        }
        let deep = format!(
            "{{__type(name:\"W\"){}{{name}}{}}}",
            "{fields{type".repeat(12),
            "}}".repeat(12)
        );
        assert_eq!(asked(&deep).unwrap_err(), "the query selects more than 200000 fields");
    }
}
