//! Reads the parameters of a request. v3.5.3 refuses a bad value with different texts, so a reader is
//! named after the text of its refusal:
//!
//! | reader | refusal | routes |
//! |---|---|---|
//! | `value`, `value_or` | Go's error alone | any, and new ones |
//! | `valid_or` | `parse [k] is not valid …` | clusters, volumes and users |
//! | `legal_…` | `… is not legal …` | counts and the like; missing gives 0 |
//! | `arg`, `arg_or` | `key(k) can not omit …` | flash nodes and remote cache |
//! | `bool_val_or` | `parse k bool val err …` | partitions and nodes |
//!
//! Errors have code 2; for code 1 there is [`ApiError::into_internal`]. A parameter that is present but
//! empty counts as missing.

use crate::api::routing::route::{Route, Type, must_be};
use crate::go::form::Form;
use crate::go::number::{NumError, atoi, parse_bool, parse_float, parse_int, parse_uint};
use crate::ids::PartitionId;
use crate::model::DecommissionType;
use crate::wire::reply::{ApiError, quoted};
use std::fmt::Display;
use std::sync::Arc;

/// The parameters of one request.
#[derive(Clone, Debug, Default)]
pub struct Params {
    form: Arc<Form>,
    /// The route whose handler reads them; `None` outside of handlers.
    route: Option<&'static Route>,
}

impl Params {
    /// Binds the parameters to a route: its handler may read only what the route declares.
    pub(crate) fn of(form: Arc<Form>, route: &'static Route) -> Self {
        Self { form, route: Some(route) }
    }

    /// The first value of a parameter that is read as this type, or "".
    fn find(&self, key: &str, kind: Type) -> &str {
        if let Some(route) = self.route.filter(|_| crate::limits::ASSERTS) {
            route.assert_reads(key, kind);
        }
        self.form.get(key)
    }

    /// The same unless it is missing or empty.
    fn given(&self, key: &str, kind: Type) -> Option<&str> {
        Some(self.find(key, kind)).filter(|value| !value.is_empty())
    }

    /// The same, or `parameter k not found`.
    fn needed(&self, key: &str, kind: Type) -> Result<&str, ApiError> {
        self.given(key, kind).ok_or_else(|| ApiError::no_key(key).more(self.also_missing(key)))
    }

    /// The other required parameters that are missing, for a refusal that names only `key`.
    pub fn also_missing(&self, key: &str) -> String {
        // `clientIDKey` is read for the ticket, and no route declares it.
        let route = self.route.filter(|route| route.params().any(|input| input.name == key));
        let others = route.into_iter().flat_map(Route::params).filter(|input| input.required);
        let missing: Vec<&str> = others
            .map(|input| input.name)
            .filter(|other| *other != key && self.form.get(other).is_empty())
            .collect();
        if missing.is_empty() {
            return String::new();
        }
        format!("also missing: {}", missing.join(", "))
    }

    /// The first value, or "".
    pub fn get(&self, key: &str) -> &str {
        self.find(key, Type::Text)
    }

    /// The first value unless it is missing or empty.
    pub fn optional(&self, key: &str) -> Option<&str> {
        self.given(key, Type::Text)
    }

    /// True when there is a value that is not empty.
    pub fn has(&self, key: &str) -> bool {
        self.optional(key).is_some()
    }

    /// True when the parameter is there at all: an empty value counts here.
    pub fn names(&self, key: &str) -> bool {
        self.form.first(key).is_some()
    }

    /// A value, or `parameter k not found`.
    pub fn required(&self, key: &str) -> Result<&str, ApiError> {
        self.needed(key, Type::Text)
    }

    /// The parameter `name`, a volume name.
    pub fn name(&self) -> Result<&str, ApiError> {
        let name = self.required("name")?;
        if !is_volume_name(name) {
            return Err(ApiError::param("name can only be number and letters")
                .more(why_no_volume_name(name)));
        }
        Ok(name)
    }

    /// The parameter `id`, of a partition.
    pub(crate) fn partition_id(&self) -> Result<PartitionId, ApiError> {
        self.value("id").map(PartitionId)
    }

    /// The parameter `enable`.
    pub fn enable(&self) -> Result<bool, ApiError> {
        self.value("enable")
    }

    /// Required.
    pub fn value<T: Value>(&self, key: &str) -> Result<T, ApiError> {
        parse(key, self.needed(key, T::TYPE)?)
    }

    pub fn value_or<T: Value>(&self, key: &str, default: T) -> Result<T, ApiError> {
        self.given(key, T::TYPE).map_or(Ok(default), |text| parse(key, text))
    }

    /// Numbers from 0.
    pub fn valid_or<T: Value>(&self, key: &str, default: T) -> Result<T, ApiError> {
        let Some(text) = self.given(key, T::TYPE) else { return Ok(default) };
        let (value, error) = match T::read(text) {
            Ok(n) if n.to_string().starts_with('-') => (n, "<nil>".to_owned()),
            Ok(value) => return Ok(value),
            Err(e) => {
                let error = e.to_string();
                (e.value, error)
            }
        };
        let refused = |what| ApiError::param(format!("parse [{key}] is not {what}"));
        Err(match T::TYPE {
            Type::Bool => refused("a bool val [false]".to_owned())
                .more(format!("{} is neither true nor false", quoted(text))),
            Type::U32 => refused(format!("valid uint32 [0], err {error}")),
            Type::U64 => refused(format!("valid uint64 [{value}], err {error}")),
            _ => refused(format!("valid int [{value}], err {error}")).more(must_be(key, Type::U64)),
        })
    }

    /// As [`Params::valid_or`] for Go's `int`.
    pub fn valid_int_or(&self, key: &str, default: i64) -> Result<i64, ApiError> {
        self.valid_or(key, default as isize).map(|n| n as i64)
    }

    /// Missing gives 0; at most `i32::MAX`.
    pub fn legal_u32(&self, key: &str) -> Result<u32, ApiError> {
        let Some(text) = self.given(key, Type::U32) else { return Ok(0) };
        i32::read(text)
            .ok()
            .and_then(|n| u32::try_from(n).ok())
            .ok_or_else(|| not_legal(key, text, "an integer from 0 to 2147483647"))
    }

    /// Missing gives 0.
    pub fn legal_u64(&self, key: &str) -> Result<u64, ApiError> {
        let Some(text) = self.given(key, Type::U64) else { return Ok(0) };
        u64::read(text).map_err(|_| not_legal(key, text, Type::U64.words()))
    }

    /// Missing gives 0; negative numbers too.
    pub fn legal_i32(&self, key: &str) -> Result<i32, ApiError> {
        let Some(text) = self.given(key, Type::I32) else { return Ok(0) };
        i32::read(text).map_err(|e| {
            ApiError::param(format!("parseUintParam {key}-{text} is not legal, err {e}"))
        })
    }

    /// Required.
    pub fn arg<T: Value>(&self, key: &str) -> Result<T, ApiError> {
        let missing = || {
            ApiError::param(format!("key({key}) can not omit empty")).more(self.also_missing(key))
        };
        arg(key, self.given(key, T::TYPE).ok_or_else(missing)?)
    }

    pub fn arg_or<T: Value>(&self, key: &str, default: T) -> Result<T, ApiError> {
        self.given(key, T::TYPE).map_or(Ok(default), |text| arg(key, text))
    }

    pub fn bool_val_or(&self, key: &str, default: bool) -> Result<bool, ApiError> {
        let Some(text) = self.given(key, Type::Bool) else { return Ok(default) };
        parse_bool(text).map_err(|e| ApiError::param(format!("parse {key} bool val err, err {e}")))
    }

    /// A span of time of our own routes, in seconds: `90s`, `1h30m`, `2d`, `1 week`.
    pub fn secs(&self, key: &str) -> Result<Option<i64>, ApiError> {
        let secs = |text: &str| {
            let secs = super::typed::duration(text).and_then(|it| {
                i64::try_from(it.as_secs())
                    .ok()
                    .filter(|it| *it > 0)
                    .ok_or("a duration of at least 1s")
            });
            secs.map_err(|what| {
                ApiError::param(format!("{key} must be {what}, found {}", quoted(text)))
            })
        };
        self.optional(key).map(secs).transpose()
    }

    /// The parameter `verify`: `full` compares the bytes of a new replica in any case.
    pub fn verifies_bytes(&self) -> Result<bool, ApiError> {
        match self.get("verify") {
            "" | "auto" => Ok(false),
            "full" => Ok(true),
            other => Err(ApiError::param(format!("verify must be auto or full, not {other:?}"))),
        }
    }

    /// The parameter `raftForceDel`; missing gives false.
    pub fn raft_force(&self) -> Result<bool, ApiError> {
        self.bool_val_or("raftForceDel", false)
    }

    /// The weight of a decommission whose request names none.
    pub const WEIGHT_DEFAULT: i64 = 2;

    /// The parameter `weight`; missing gives [`Params::WEIGHT_DEFAULT`].
    pub fn weight(&self) -> Result<i64, ApiError> {
        let Some(text) = self.given("weight", Type::I64) else { return Ok(Self::WEIGHT_DEFAULT) };
        match atoi(text) {
            Ok(n) if n < 0 => Err(ApiError::param("weight should not be set to less than 0")),
            Ok(n) => Ok(n),
            Err(e) => Err(ApiError::param(format!("parse weight int val err, err {e}"))),
        }
    }

    /// The parameter `decommissionType`; missing, 0 or less gives a manual one.
    pub(crate) fn decommission_type(&self) -> Result<DecommissionType, ApiError> {
        let kind = self.legal_i32("decommissionType")?;
        Ok(if kind > 0 { DecommissionType(kind.unsigned_abs()) } else { DecommissionType::MANUAL })
    }

    /// The parameter `count`, of partitions to create.
    pub(crate) fn partition_count(&self) -> Result<i64, ApiError> {
        let count = atoi(self.required("count")?).ok().filter(|count| *count != 0);
        count.ok_or_else(|| ApiError::bad_key("count").more("count must be a non-zero integer"))
    }

    /// The parameter `dstNodeSet`; missing gives 0.
    pub fn dst_node_set(&self) -> Result<u64, ApiError> {
        let Some(text) = self.given("dstNodeSet", Type::U64) else { return Ok(0) };
        u64::read(text)
            .map_err(|e| ApiError::param(format!("parse dstNodeSet uint64 vaal err, err {e}")))
    }
}

/// A type that parameters are read as.
pub trait Value: Display + Sized {
    /// What the route declares it as.
    const TYPE: Type;

    fn read(text: &str) -> Result<Self, NumError<Self>>;
}

macro_rules! values {
    ($($type:ident = $kind:ident, $read:expr;)*) => {$(
        impl Value for $type {
            const TYPE: Type = Type::$kind;

            fn read(text: &str) -> Result<Self, NumError<Self>> {
                $read(text)
            }
        }
    )*};
}

values! {
    String = Text, |text: &str| Ok(text.to_owned());
    bool = Bool, parse_bool;
    u32 = U32, |text| parse_uint(text, 32).map(|n| n as u32).map_err(|e| e.with(0));
    u64 = U64, |text| parse_uint(text, 64);
    i32 = I32, |text| parse_int(text, 32).map(|n| n as i32).map_err(|e| e.with(0));
    i64 = I64, |text| parse_int(text, 64);
    isize = I64, |text| atoi(text).map(|n| n as isize).map_err(|e| { let n = e.value; e.with(n as isize) });
    f64 = F64, parse_float;
}

/// Reads a text as [`Params::value`] does. `key` is what a refusal calls it.
pub fn parse<T: Value>(key: &str, text: &str) -> Result<T, ApiError> {
    // Go's text does not say which parameter it is, nor what it must be.
    T::read(text).map_err(|e| ApiError::param(e.to_string()).more(must_be(key, T::TYPE)))
}

fn arg<T: Value>(key: &str, text: &str) -> Result<T, ApiError> {
    T::read(text).map_err(|e| {
        ApiError::param(format!("key({key}) can not omit error({e})")).more(must_be(key, T::TYPE))
    })
}

fn not_legal(key: &str, text: &str, wanted: &str) -> ApiError {
    ApiError::param(format!("args [{key}] is not legal, val {text}"))
        .more(format!("{key} must be {wanted}"))
}

/// `^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,61}[a-zA-Z0-9]$`
pub fn is_volume_name(name: &str) -> bool {
    let bytes = name.as_bytes();
    let [first, middle @ .., last] = bytes else { return false };
    (3..=63).contains(&bytes.len())
        && first.is_ascii_alphanumeric()
        && last.is_ascii_alphanumeric()
        && middle
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
}

/// What is wrong with a name that [`is_volume_name`] refuses.
fn why_no_volume_name(name: &str) -> String {
    let ends = [name.bytes().next(), name.bytes().last()];
    let why = match name.len() {
        0..3 => "is too short: a name must have 3 to 63 characters",
        64.. => "is too long: a name must have 3 to 63 characters",
        _ if ends.iter().flatten().all(u8::is_ascii_alphanumeric) => {
            "may contain only letters, digits, '_', '.' and '-'"
        }
        _ => "must begin and end with a letter or a digit",
    };
    format!("{} {why}", quoted(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(key: &str, value: &str) -> Params {
        let mut params = Params::default();
        Arc::make_mut(&mut params.form).push(key.into(), value.into());
        params
    }

    fn params(value: &str) -> Params {
        named("k", value)
    }

    fn text<T: Display>(result: Result<T, ApiError>) -> String {
        match result {
            Ok(value) => value.to_string(),
            Err(fault) => {
                assert_eq!(fault.code, 2);
                fault.to_string()
            }
        }
    }

    #[test]
    fn missing_and_empty_are_the_same() {
        for params in [Params::default(), params("")] {
            assert_eq!(text(params.required("k")), "parameter k not found");
            assert_eq!(text(params.value::<u64>("k")), "parameter k not found");
            assert_eq!(params.valid_or("k", true), Ok(true));
            assert_eq!(params.valid_int_or("k", -7), Ok(-7));
            assert_eq!(params.legal_i32("k"), Ok(0));
            assert_eq!(params.arg_or("k", "old".to_owned()), Ok("old".to_owned()));
            assert_eq!(text(params.arg::<bool>("k")), "key(k) can not omit empty");
            assert_eq!(params.weight(), Ok(2));
        }
    }

    #[test]
    fn error_texts_of_the_cluster_and_volume_routes() {
        let syntax = |f: &str| format!("strconv.{f}: parsing \"x\": invalid syntax");
        let big = "99999999999999999999";
        let range = |f: &str| format!("strconv.{f}: parsing \"{big}\": value out of range");
        assert_eq!(text(params("x").valid_or("k", false)), "parse [k] is not a bool val [false]");
        assert_eq!(
            text(params("x").valid_int_or("k", 1)),
            format!("parse [k] is not valid int [0], err {}", syntax("Atoi"))
        );
        assert_eq!(
            text(params("-5").valid_int_or("k", 1)),
            "parse [k] is not valid int [-5], err <nil>"
        );
        assert_eq!(
            text(params(big).valid_int_or("k", 1)),
            format!("parse [k] is not valid int [9223372036854775807], err {}", range("Atoi"))
        );
        assert_eq!(
            text(params(big).valid_or("k", 1i64)),
            format!("parse [k] is not valid int [9223372036854775807], err {}", range("ParseInt"))
        );
        assert_eq!(
            text(params("x").valid_or("k", 1u32)),
            format!("parse [k] is not valid uint32 [0], err {}", syntax("ParseUint"))
        );
        assert_eq!(
            text(params(big).valid_or("k", 1u64)),
            format!(
                "parse [k] is not valid uint64 [18446744073709551615], err {}",
                range("ParseUint")
            )
        );
        assert_eq!(text(params("-1").legal_u32("k")), "args [k] is not legal, val -1");
        assert_eq!(
            text(params("2147483648").legal_u32("k")),
            "args [k] is not legal, val 2147483648"
        );
        assert_eq!(text(params("x").legal_u64("k")), "args [k] is not legal, val x");
        assert_eq!(params("-2").legal_i32("k"), Ok(-2));
        assert_eq!(
            text(params("x").legal_i32("k")),
            format!("parseUintParam k-x is not legal, err {}", syntax("ParseInt"))
        );
        assert_eq!(
            text(params("x").arg_or("k", 1u64)),
            format!("key(k) can not omit error({})", syntax("ParseUint"))
        );
        assert_eq!(
            text(params("x").arg_or("k", true)),
            format!("key(k) can not omit error({})", syntax("ParseBool"))
        );
    }

    #[test]
    fn error_texts_of_the_partition_and_node_routes() {
        assert_eq!(
            text(named("raftForceDel", "x").raft_force()),
            "parse raftForceDel bool val err, err strconv.ParseBool: parsing \"x\": invalid syntax"
        );
        assert_eq!(
            text(named("weight", "x").weight()),
            "parse weight int val err, err strconv.Atoi: parsing \"x\": invalid syntax"
        );
        assert_eq!(text(named("weight", "-1").weight()), "weight should not be set to less than 0");
        assert_eq!(
            text(named("dstNodeSet", "x").dst_node_set()),
            "parse dstNodeSet uint64 vaal err, err strconv.ParseUint: parsing \"x\": invalid syntax"
        );
    }

    #[test]
    fn a_refusal_names_everything_that_is_missing() {
        let route = |path: &str, pairs: &[(&str, &str)]| {
            let mut form = Form::default();
            pairs.iter().for_each(|(key, value)| form.push((*key).into(), (*value).into()));
            Params::of(form.into(), crate::api::routing::table::find(path).unwrap())
        };
        let refused = |params: &Params, key| params.required(key).unwrap_err().text().into_owned();
        let create = |pairs| refused(&route("/admin/createVol", pairs), "name");
        assert_eq!(create(&[]), "parameter name not found; also missing: owner, capacity");
        assert_eq!(
            create(&[("owner", ""), ("capacity", "1")]),
            "parameter name not found; also missing: owner"
        );
        assert_eq!(create(&[("owner", "o"), ("capacity", "1")]), "parameter name not found");
        assert_eq!(
            refused(&route("/admin/getVol", &[]), "clientIDKey"),
            "parameter clientIDKey not found"
        );
        let group = route("/flashGroup/set", &[]).arg::<u64>("id").unwrap_err();
        assert_eq!(group.text(), "key(id) can not omit empty; also missing: enable");
    }

    #[test]
    fn a_refusal_says_what_a_parameter_must_be() {
        fn more<T: std::fmt::Debug>(result: Result<T, ApiError>) -> String {
            result.unwrap_err().text().split_once("; ").expect("more is said").1.to_owned()
        }
        assert_eq!(more(params("x").value::<bool>("k")), "k must be true or false");
        assert_eq!(
            more(params("4294967296").value_or("k", 0u32)),
            "k must be an integer from 0 to 4294967295"
        );
        assert_eq!(
            more(params("maybe").valid_or("k", true)),
            "\"maybe\" is neither true nor false"
        );
        assert_eq!(more(params("-2").valid_int_or("k", 1)), "k must be a non-negative integer");
        assert_eq!(
            more(params("2147483648").legal_u32("k")),
            "k must be an integer from 0 to 2147483647"
        );
        assert_eq!(more(params("x").arg_or("k", 1i64)), "k must be an integer");
    }

    #[test]
    fn a_refused_name_says_what_is_wrong_with_it() {
        let why = |name: &str| named("name", name).name().unwrap_err().text().into_owned();
        assert_eq!(
            why("ab"),
            "name can only be number and letters; \"ab\" is too short: a name must have 3 to 63 characters"
        );
        assert!(why(&"a".repeat(64)).ends_with("is too long: a name must have 3 to 63 characters"));
        assert!(why("_ab").ends_with("\"_ab\" must begin and end with a letter or a digit"));
        assert!(why("a b").ends_with("\"a b\" may contain only letters, digits, '_', '.' and '-'"));
    }

    #[test]
    fn volume_names() {
        for good in ["abc", "a_c", "1-.9", &"a".repeat(63)] {
            assert!(is_volume_name(good), "{good}");
        }
        for bad in ["", "a", "ab", "-bc", "ab_", "a b", "aéb", "a\nb", "abc\n", &"a".repeat(64)] {
            assert!(!is_volume_name(bad), "{bad}");
        }
    }
}
