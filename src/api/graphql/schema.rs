//! The schema of an endpoint: its types, the resolvers of its top-level fields, and the answer to a
//! request. Error texts are those of the library that v3.5.3 uses.

use super::document::definitions::{Definition, FieldDefinition, TypeRef, Types, definitions};
use super::introspection;
use super::request::{Asked, Request};
use crate::api::routing::request::Ctx;
use crate::env::BoxFuture;
use serde_json::{Map, Value, json};
use std::future::Future;

/// One endpoint.
pub struct Schema {
    types: Types,
    roots: &'static [Root],
}

/// The resolver of a field of `Query` or `Mutation`.
pub struct Root {
    pub name: &'static str,
    /// Only administrators may ask for it.
    pub admin: bool,
    pub resolve: &'static dyn Resolve,
}

/// The user that the request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    pub id: String,
    pub is_admin: bool,
}

impl Caller {
    /// The refusal of a field that only administrators may use.
    pub fn refused(&self) -> String {
        format!("user:[{}] permissions has err:[1] your:[2]", self.id)
    }
}

/// What a resolver is given.
pub struct Call {
    pub ctx: Ctx,
    pub caller: Caller,
    arguments: Map<String, Value>,
    fields: Option<Vec<Asked>>,
}

impl Call {
    /// Whether the request asks for the field at this path of names.
    pub fn wants(&self, path: &[&str]) -> bool {
        let Some((last, others)) = path.split_last() else { return true };
        let mut fields: Vec<&Asked> = self.fields.iter().flatten().collect();
        for name in others {
            fields = fields
                .into_iter()
                .filter(|field| field.name == *name)
                .flat_map(|field| field.fields.iter().flatten())
                .collect();
        }
        fields.iter().any(|field| field.name == *last)
    }

    pub fn text(&self, name: &str) -> &str {
        self.arguments.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    pub fn flag(&self, name: &str) -> bool {
        self.arguments.get(name).and_then(Value::as_bool).unwrap_or_default()
    }

    /// A fraction is cut off. A negative number, or none, gives 0.
    pub fn number(&self, name: &str) -> u64 {
        let number = self.arguments.get(name);
        number
            .and_then(Value::as_u64)
            .or_else(|| number.and_then(Value::as_f64).map(|n| n as u64))
            .unwrap_or_default()
    }

    pub fn texts(&self, name: &str) -> Vec<String> {
        let items = self.arguments.get(name).and_then(Value::as_array);
        items.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
    }
}

/// Resolves a top-level field. Every `async fn(Call) -> Result<Value, String>` is a resolver.
pub trait Resolve: Send + Sync {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Value, String>>;
}

impl<F, Fut> Resolve for F
where
    F: Fn(Call) -> Fut + Send + Sync,
    Fut: Future<Output = Result<Value, String>> + Send + 'static,
{
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Value, String>> {
        Box::pin(self(call))
    }
}

impl Schema {
    /// `types` is in GraphQL's schema language. Each field of `Query` and `Mutation` needs a root.
    ///
    /// # Panics
    /// When that is not so, which is a mistake in the program.
    pub fn new(types: &str, roots: &'static [Root]) -> Self {
        let schema = Self { types: definitions(types).expect("the schema can be read"), roots };
        let fields = |name: &str| schema.types.get(name).into_iter().flat_map(|of| &of.fields);
        let unresolved = fields("Query")
            .chain(fields("Mutation"))
            .find(|field| schema.root(&field.name).is_none());
        assert_eq!(unresolved, None, "it has no resolver");
        schema
    }

    fn root(&self, name: &str) -> Option<&'static Root> {
        self.roots.iter().find(|root| root.name == name)
    }

    /// Answers a request, or returns the first error. All of it is checked before a resolver runs.
    ///
    /// # Errors
    /// The text for the client.
    pub async fn answer(
        &self,
        ctx: &Ctx,
        caller: &Caller,
        request: Request,
    ) -> Result<Value, String> {
        let top = &self.types[if request.is_mutation { "Mutation" } else { "Query" }];
        let mut answer = Map::new();
        let mut asked = Vec::new();
        for field in request.fields {
            if field.name == "__typename" {
                return Err(format!("invalid top-level selection {:?}", field.name));
            }
            let of_itself =
                if request.is_mutation { None } else { introspection::answer(&self.types, &field) };
            if let Some(of_itself) = of_itself {
                answer.insert(field.key, of_itself?);
                continue;
            }
            let definition = find(top, &field.name)?;
            check_arguments(definition, &field)?;
            check(&self.types, &definition.of, &field)?;
            asked.push((
                definition,
                self.root(&field.name).ok_or_else(|| unknown(&field.name))?,
                field,
            ));
        }
        for (definition, root, field) in asked {
            let failed = |why: String| format!("{}: {why}", field.key);
            if root.admin && !caller.is_admin {
                return Err(failed(caller.refused()));
            }
            let Asked { arguments, fields, .. } = field.clone();
            let call = Call { ctx: ctx.clone(), caller: caller.clone(), arguments, fields };
            let value = root.resolve.call(call).await.map_err(failed)?;
            answer.insert(
                field.key.clone(),
                project(&self.types, &value, &definition.of, field.fields.as_deref()),
            );
        }
        Ok(Value::Object(answer))
    }
}

fn unknown(field: &str) -> String {
    format!("unknown field {field:?}")
}

fn find<'a>(of: &'a Definition, name: &str) -> Result<&'a FieldDefinition, String> {
    of.fields.iter().find(|field| field.name == name).ok_or_else(|| unknown(name))
}

/// All declared arguments are required. Others are ignored.
pub(super) fn check_arguments(definition: &FieldDefinition, asked: &Asked) -> Result<(), String> {
    for (name, of) in &definition.arguments {
        let value = asked.arguments.get(name).unwrap_or(&Value::Null);
        if let Some(refusal) = refusal(of, value) {
            return Err(format!("error parsing args for {:?}: {name}: {refusal}", asked.name));
        }
    }
    Ok(())
}

fn refusal(of: &TypeRef, value: &Value) -> Option<&'static str> {
    match (of, value) {
        (TypeRef::Required(of), _) => refusal(of, value),
        (TypeRef::List(of), Value::Array(items)) => items.iter().find_map(|item| refusal(of, item)),
        (TypeRef::List(_), _) => Some("not a list"),
        (TypeRef::Named(name), _) => match name.as_str() {
            "bool" => (!value.is_boolean()).then_some("not a bool"),
            "string" => (!value.is_string()).then_some("not a string"),
            _ => (!value.is_number()).then_some("not a number"),
        },
    }
}

/// The type inside lists and requirements.
fn innermost<'a>(types: &'a Types, of: &TypeRef) -> &'a Definition {
    match of {
        TypeRef::Named(name) => &types[name],
        TypeRef::List(of) | TypeRef::Required(of) => innermost(types, of),
    }
}

/// Checks the fields that are requested of a field of that type.
pub(super) fn check(types: &Types, of: &TypeRef, asked: &Asked) -> Result<(), String> {
    let definition = innermost(types, of);
    match &asked.fields {
        None if definition.is_scalar => Ok(()),
        Some(_) if definition.is_scalar => Err("scalar field must have no selections".into()),
        None => Err("object field must have selections".into()),
        Some(fields) => {
            fields.iter().filter(|field| field.name != "__typename").try_for_each(|field| {
                let definition = find(definition, &field.name)?;
                if definition.arguments.is_empty() && !field.arguments.is_empty() {
                    return Err(format!(
                        "error parsing args for {:?}: unexpected args",
                        field.name
                    ));
                }
                check(types, &definition.of, field)
            })
        }
    }
}

/// The requested part of a value. A required member that is missing gets Go's zero value.
fn project(types: &Types, value: &Value, of: &TypeRef, asked: Option<&[Asked]>) -> Value {
    match (of, value) {
        (TypeRef::Required(of), Value::Null) => match &**of {
            TypeRef::List(_) => json!([]),
            TypeRef::Required(of) => project(types, value, of, asked),
            TypeRef::Named(name) if !types[name].is_scalar => project(types, &json!({}), of, asked),
            TypeRef::Named(name) => match name.as_str() {
                "bool" => json!(false),
                "string" => json!(""),
                "Time" => json!("0001-01-01T00:00:00Z"),
                _ => json!(0),
            },
        },
        (TypeRef::Required(of), _) => project(types, value, of, asked),
        (TypeRef::List(of), Value::Array(items)) => {
            items.iter().map(|item| project(types, item, of, asked)).collect()
        }
        (TypeRef::Named(name), value) if !value.is_null() && !types[name].is_scalar => {
            let mut out = Map::new();
            for field in asked.unwrap_or_default() {
                let shown = match find(&types[name], &field.name) {
                    Ok(definition) => project(
                        types,
                        member(value, &field.name),
                        &definition.of,
                        field.fields.as_deref(),
                    ),
                    Err(_) => name.as_str().into(),
                };
                out.insert(field.key.clone(), shown);
            }
            Value::Object(out)
        }
        _ => value.clone(),
    }
}

/// The member of that name, or of that name with a capital first letter.
fn member<'a>(value: &'a Value, name: &str) -> &'a Value {
    let raised = || {
        let mut chars = name.chars();
        let first = chars.next().map(|c| c.to_ascii_uppercase());
        value.get(first.into_iter().chain(chars).collect::<String>())
    };
    value.get(name).or_else(raised).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::graphql::request::read;

    const TYPES: &str = "
        scalar bool scalar string scalar int
        type Query { get(on: bool!): Thing }
        type Thing { addr: string! count: int! items: [Item!]! lock: Lock next: Thing }
        type Item { iD: int! user_id: string! }
        type Lock";

    fn checked(query: &str) -> Result<Value, String> {
        async fn nothing(_: Call) -> Result<Value, String> {
            Ok(Value::Null)
        }
        const ROOTS: &[Root] = &[Root { name: "get", admin: true, resolve: &nothing }];
        let schema = Schema::new(TYPES, ROOTS);
        let field = read(query, Map::new())?.fields.remove(0);
        let definition = find(&schema.types["Query"], &field.name)?;
        check_arguments(definition, &field)?;
        check(&schema.types, &definition.of, &field)?;
        let value =
            json!({"Addr": "a", "Items": [{"ID": 1, "user_id": "u"}], "Lock": true, "Secret": 1});
        Ok(project(&schema.types, &value, &definition.of, field.fields.as_deref()))
    }

    #[test]
    fn only_what_is_asked_for_is_answered_under_the_names_asked_for() {
        let answer = checked(
            "{get(on:true){a:addr count items{iD user_id __typename} lock{__typename} next{addr}}}",
        )
        .unwrap();
        let items = json!([{"iD": 1, "user_id": "u", "__typename": "Item"}]);
        assert_eq!(
            answer,
            json!({"a": "a", "count": 0, "items": items, "lock": {"__typename": "Lock"}, "next": null})
        );
    }

    #[test]
    fn a_request_is_checked_before_anything_is_done() {
        let refused = |query: &str| checked(query).unwrap_err();
        assert_eq!(refused("{get(on:true){secret}}"), "unknown field \"secret\"");
        assert_eq!(refused("{get{addr}}"), "error parsing args for \"get\": on: not a bool");
        assert_eq!(
            refused("{get(on:true,x:1){addr(y:1)}}"),
            "error parsing args for \"addr\": unexpected args"
        );
        assert_eq!(refused("{get(on:true)}"), "object field must have selections");
        assert_eq!(refused("{get(on:true){addr{x}}}"), "scalar field must have no selections");
    }
}
