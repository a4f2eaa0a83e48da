//! The fields that a GraphQL request asks for, with fragments, directives and variables resolved.

use super::document::{self, DEPTH_MAX, Directive, Document, Kind, Literal, Selection};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

#[derive(Debug, PartialEq)]
pub struct Request {
    pub is_mutation: bool,
    pub fields: Vec<Asked>,
}

/// A requested field.
#[derive(Clone, Debug, PartialEq)]
pub struct Asked {
    /// Its key in the answer.
    pub key: String,
    pub name: String,
    pub arguments: Map<String, Value>,
    /// The fields requested of it; `None` without a selection.
    pub fields: Option<Vec<Asked>>,
}

/// Fields that one request may have, those of its fragments included.
const FIELDS_MAX: usize = 10_000;

/// Memory for the arguments of one request, with each use of a variable or fragment counted. Bytes.
const ARGUMENT_BYTES_MAX: usize = 4 << 20;

/// Reads a request.
///
/// # Errors
/// The text for the client.
pub fn read(query: &str, variables: Map<String, Value>) -> Result<Request, String> {
    let document = document::parse(query)?;
    if document.operations.iter().any(|operation| operation.kind == Kind::Subscription) {
        return Err("only support queries or mutations".into());
    }
    let [operation] = &document.operations[..] else {
        return Err(if document.operations.is_empty() {
            "must have a single query"
        } else {
            "only support a single query"
        }
        .into());
    };
    let mut used = BTreeSet::new();
    check_fragments(&document, &operation.selections, &mut Vec::new(), &mut used)?;
    if document.fragments.iter().any(|(name, _)| !used.contains(name.as_str())) {
        return Err("unused fragment".into());
    }
    let mut reader = Reader { document: &document, variables, fields: 0, bytes: 0, around: 0 };
    for (name, default) in &operation.defaults {
        if !reader.variables.contains_key(name) {
            let value = reader.value(default)?;
            reader.variables.insert(name.clone(), value);
        }
    }
    Ok(Request {
        is_mutation: operation.kind == Kind::Mutation,
        fields: reader.fields(&operation.selections, 0)?,
    })
}

/// Collects the fragments that are `used`. A fragment must not contain itself.
fn check_fragments<'a>(
    document: &'a Document,
    selections: &'a [Selection],
    inside: &mut Vec<&'a str>,
    used: &mut BTreeSet<&'a str>,
) -> Result<(), String> {
    for selection in selections {
        match selection {
            Selection::Field(field) => check_fragments(
                document,
                field.selections.as_deref().unwrap_or_default(),
                inside,
                used,
            )?,
            Selection::Inline { selections, .. } => {
                check_fragments(document, selections, inside, used)?
            }
            Selection::Spread { fragment, .. } => {
                let found = document.fragments.iter().find(|(name, _)| name == fragment);
                let (name, selections) = found.ok_or("unknown fragment")?;
                if inside.contains(&name.as_str()) {
                    return Err("fragment contains itself".into());
                }
                if inside.len() > DEPTH_MAX {
                    return Err(format!("fragments are nested more than {DEPTH_MAX} deep"));
                }
                if used.insert(name) {
                    inside.push(name);
                    check_fragments(document, selections, inside, used)?;
                    inside.pop();
                }
            }
        }
    }
    Ok(())
}

fn bytes_of(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(bytes_of).sum(),
        Value::Object(members) => members.iter().map(|(key, it)| key.len() + bytes_of(it)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    size_of::<Value>() + inner
}

fn check_bytes(bytes: usize) -> Result<(), String> {
    match bytes > ARGUMENT_BYTES_MAX {
        true => Err(format!("the arguments exceed the limit of {ARGUMENT_BYTES_MAX} bytes")),
        false => Ok(()),
    }
}

struct Reader<'a> {
    document: &'a Document,
    variables: Map<String, Value>,
    /// Read so far.
    fields: usize,
    /// Of the arguments so far.
    bytes: usize,
    /// How many fields enclose the one that is read.
    around: usize,
}

impl Reader<'_> {
    fn value(&mut self, literal: &Literal) -> Result<Value, String> {
        let value = match literal {
            Literal::Value(value) => value,
            Literal::Variable(name) => self.variables.get(name).unwrap_or(&Value::Null),
            Literal::List(items) => {
                self.bytes += size_of::<Value>();
                return items.iter().map(|item| self.value(item)).collect();
            }
            Literal::Object(members) => return self.arguments(members).map(Value::Object),
        };
        self.bytes += bytes_of(value);
        check_bytes(self.bytes).map(|()| value.clone())
    }

    fn arguments(&mut self, members: &[(String, Literal)]) -> Result<Map<String, Value>, String> {
        let mut arguments = Map::new();
        for (name, literal) in members {
            self.bytes += name.len();
            let value = self.value(literal)?;
            check_bytes(self.bytes)?;
            if arguments.insert(name.clone(), value).is_some() {
                return Err("duplicate arg".into());
            }
        }
        Ok(arguments)
    }

    /// `@skip` decides if present, else `@include`. Other directives are ignored.
    fn wanted(&mut self, directives: &[Directive]) -> Result<bool, String> {
        let named = |wanted: &str| directives.iter().find(|directive| directive.name == wanted);
        let (directive, when) = match (named("skip"), named("include")) {
            (Some(skip), _) => (skip, false),
            (None, Some(include)) => (include, true),
            (None, None) => return Ok(true),
        };
        let found = match self.arguments(&directive.arguments)?.remove("if").unwrap_or_default() {
            Value::Bool(condition) => return Ok(condition == when),
            Value::Null => return Err("required argument in directive not provided: if".into()),
            Value::Number(_) => "float64",
            Value::String(_) => "string",
            Value::Array(_) => "[]interface {}",
            Value::Object(_) => "map[string]interface {}",
        };
        Err(format!("expected type boolean, found type {found} in \"if\" argument"))
    }

    fn fields(&mut self, selections: &[Selection], depth: usize) -> Result<Vec<Asked>, String> {
        let mut fields = Vec::new();
        self.collect(selections, depth, &mut fields)?;
        Ok(fields)
    }

    fn collect(
        &mut self,
        selections: &[Selection],
        depth: usize,
        into: &mut Vec<Asked>,
    ) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err("nested too deep".into());
        }
        for selection in selections {
            self.fields += 1;
            if self.fields > FIELDS_MAX {
                return Err("too many fields".into());
            }
            match selection {
                Selection::Field(field) => {
                    if !self.wanted(&field.directives)? {
                        continue;
                    }
                    let key = field.alias.as_ref().unwrap_or(&field.name).clone();
                    self.bytes += key.len() + field.name.len();
                    check_bytes(self.bytes)?;
                    self.around += 1;
                    let fields = field
                        .selections
                        .as_ref()
                        .map(|selections| self.fields(selections, depth + 1))
                        .transpose()?;
                    self.around -= 1;
                    let asked = Asked {
                        key,
                        name: field.name.clone(),
                        arguments: self.arguments(&field.arguments)?,
                        fields,
                    };
                    if self.around == 0 {
                        check_alias(&asked, into)?;
                    }
                    merge(asked, into);
                }
                Selection::Spread { fragment, directives } => {
                    let document = self.document;
                    let found = document.fragments.iter().find(|(name, _)| name == fragment);
                    let (_, selections) = found.ok_or("unknown fragment")?;
                    if self.wanted(directives)? {
                        self.collect(selections, depth + 1, into)?;
                    }
                }
                Selection::Inline { selections, directives } => {
                    if self.wanted(directives)? {
                        self.collect(selections, depth + 1, into)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// A top-level key that occurs twice must mean the same field with the same arguments.
fn check_alias(asked: &Asked, fields: &[Asked]) -> Result<(), String> {
    match fields.iter().find(|present| present.key == asked.key) {
        Some(present) if present.name != asked.name => Err("same alias with different name".into()),
        Some(present) if present.arguments != asked.arguments => {
            Err("same alias with different args".into())
        }
        _ => Ok(()),
    }
}

/// Merges the selections of a repeated key. Below the top its first field counts, as in v3.5.3.
fn merge(asked: Asked, into: &mut Vec<Asked>) {
    let Some(present) = into.iter_mut().find(|present| present.key == asked.key) else {
        into.push(asked);
        return;
    };
    if let (Some(present), Some(more)) = (&mut present.fields, asked.fields) {
        more.into_iter().for_each(|field| merge(field, present));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn keys(fields: &[Asked]) -> Vec<String> {
        let inner = |field: &Asked| {
            field
                .fields
                .as_ref()
                .map_or(String::new(), |fields| format!("{{{}}}", keys(fields).join(" ")))
        };
        fields.iter().map(|field| format!("{}{}", field.key, inner(field))).collect()
    }

    fn asked(query: &str) -> Result<String, String> {
        let variables = json!({"yes": true, "n": 2}).as_object().cloned().unwrap_or_default();
        read(query, variables).map(|request| keys(&request.fields).join(" "))
    }

    #[test]
    fn arguments_count_with_every_use() {
        let refusal = |query: &str, value: Value| {
            read(query, Map::from_iter([("v".to_owned(), value)])).err().unwrap_or_default()
        };
        let long = || json!("x".repeat(100_000));
        let list = |uses: usize| format!("{{a(x:[{}])}}", "$v,".repeat(uses));
        assert_eq!(refusal(&list(10), long()), "");
        assert!(refusal(&list(2_000), long()).contains("exceed the limit"));
        assert!(refusal(&list(2_000), json!(vec![0; 10_000])).contains("exceed the limit"));
        let spread = format!("{{a{{{}}}}} fragment F on T{{b(x:{})}}", "...F ".repeat(900), long());
        assert!(refusal(&spread, Value::Null).contains("exceed the limit"));
        for default in ["$v", "[$v]", "{k:$v}"] {
            let query = format!("query($w:I={default}){{a}}");
            assert!(refusal(&query, json!(1)).contains("Unexpected $"), "{default}");
        }
    }

    #[test]
    fn fragments_and_directives_are_worked_in() {
        assert_eq!(asked("{a{x ...F ...on T{y}}} fragment F on T{z x}").unwrap(), "a{x z y}");
        assert_eq!(asked("{a @skip(if:$yes) b @include(if:$yes) k:c}").unwrap(), "b k");
        assert_eq!(asked("{a{x} a{y}}").unwrap(), "a{x y}");
        assert_eq!(asked("{a{x:y x:z}}").unwrap(), "a{x}");
    }

    #[test]
    fn what_cannot_be_meant_is_refused() {
        for (query, why) in [
            ("", "must have a single query"),
            ("{a} {b}", "only support a single query"),
            ("subscription{a}", "only support queries or mutations"),
            ("{...F} fragment F on T{...F}", "fragment contains itself"),
            ("{...G}", "unknown fragment"),
            ("{a} fragment F on T{x}", "unused fragment"),
            ("{a:b a:c}", "same alias with different name"),
            ("{a(x:1) a(x:2)}", "same alias with different args"),
            ("{a(x:1,x:1)}", "duplicate arg"),
            ("{a @skip}", "required argument in directive not provided: if"),
            (
                "{a @include(if:\"x\")}",
                "expected type boolean, found type string in \"if\" argument",
            ),
        ] {
            assert_eq!(asked(query).unwrap_err(), why, "{query}");
        }
    }

    #[test]
    fn variables_have_the_values_of_the_request_or_their_defaults() {
        let request = read(
            "query($n:int64,$m:int64=7){a(n:$n,m:$m,l:[$n])}",
            json!({"n": 2}).as_object().cloned().unwrap(),
        )
        .unwrap();
        assert_eq!(
            Value::Object(request.fields[0].arguments.clone()),
            json!({"n": 2, "m": 7, "l": [2]})
        );
    }
}
