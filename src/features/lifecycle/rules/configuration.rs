//! Which lifecycle rules a volume may have.

use crate::model::{LcConfiguration, LcRule, LcTransition, StorageClass, Volume};
use crate::plan::volumes::storage_class::class_names;
use crate::wire::reply::{ApiError, errors};
use std::collections::BTreeSet;

const RULES_MAX: usize = 1000;
const ID_BYTES_MAX: usize = 255;
const MALFORMED: &str =
    "The XML you provided was not well-formed or did not validate against our published schema";

/// v3.5.3 answers with this text alone; the reason is added.
fn malformed(rule: &str, why: &str) -> ApiError {
    ApiError::param(MALFORMED).more(format!("rule {rule:?}: {why}"))
}

const HDD: &str = "HDD";
const BLOBSTORE: &str = "BLOBSTORE";

/// Whether the rules are well formed.
///
/// # Errors
/// Code 2 with the text of the first check that fails.
pub fn check(configuration: &LcConfiguration) -> Result<(), ApiError> {
    let rules = &configuration.rules;
    if rules.len() > RULES_MAX {
        return Err(ApiError::param("Rules number should not exceed allowed limit of 1000"));
    }
    if rules.is_empty() {
        return Err(ApiError::param("No Lifecycle Rules found in request"));
    }
    let mut ids = BTreeSet::new();
    for rule in rules.iter() {
        if !ids.insert(rule.id.as_str()) {
            return Err(ApiError::param(
                "Rule ID must be unique. Found same ID for more than one rule",
            ));
        }
        check_rule(rule)?;
    }
    check_prefixes(rules)
}

fn check_rule(rule: &LcRule) -> Result<(), ApiError> {
    if rule.id.is_empty() {
        return Err(ApiError::param("No Lifecycle Rule ID in request"));
    }
    if rule.id.len() > ID_BYTES_MAX {
        return Err(ApiError::param("ID length should not exceed allowed limit of 255"));
    }
    if !rule.id.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'.' || b == b'-') {
        return Err(ApiError::param("Invalid Rule ID")
            .more(format!("{:?} may contain only letters, digits, '.' and '-'", rule.id)));
    }
    if !matches!(rule.status.as_str(), LcRule::ENABLED | "Disabled") {
        return Err(malformed(&rule.id, "Status must be Enabled or Disabled"));
    }
    if rule.expiration.is_none() && rule.transitions.is_empty() {
        return Err(ApiError::param("At least one action needs to be specified in a rule"));
    }
    if rule.expiration.is_some() {
        return Err(ApiError::param("expiration is temporarily disabled"));
    }
    let mut classes = BTreeSet::new();
    for transition in &rule.transitions {
        if !classes.insert(transition.storage_class.as_str()) {
            return Err(ApiError::param(
                "'StorageClass' must be different for 'Transition' actions in same 'Rule'",
            ));
        }
        check_transition(rule, transition)?;
    }
    let of = |class: &str| rule.transitions.iter().find(|t| t.storage_class == class);
    match (of(HDD), of(BLOBSTORE)) {
        (Some(first), Some(then)) if !follows(first, then) => Err(malformed(
            &rule.id,
            "files must move to HDD before they move to BLOBSTORE, both by Days or both by Date",
        )),
        _ => Ok(()),
    }
}

fn check_transition(rule: &LcRule, transition: &LcTransition) -> Result<(), ApiError> {
    if transition.date.is_some() == transition.days.is_some() {
        return Err(malformed(&rule.id, "a transition must have either Days or Date"));
    }
    if !matches!(transition.storage_class.as_str(), HDD | BLOBSTORE) {
        return Err(malformed(
            &rule.id,
            "the StorageClass of a transition must be HDD or BLOBSTORE",
        ));
    }
    if transition.date.is_some_and(|date| !date.is_midnight()) {
        return Err(ApiError::param("'Date' must be at midnight GMT"));
    }
    if transition.days.is_some_and(|days| days <= 0) {
        return Err(ApiError::param("'Days' for Expiration action must be a positive integer"));
    }
    Ok(())
}

/// Files move to `then` after `first`; both have days, or both have dates.
fn follows(first: &LcTransition, then: &LcTransition) -> bool {
    match (first.date, then.date, first.days, then.days) {
        (Some(first), Some(then), None, None) => first < then,
        (None, None, Some(first), Some(then)) => first < then,
        _ => false,
    }
}

fn check_prefixes(rules: &[LcRule]) -> Result<(), ApiError> {
    let conflict = || {
        ApiError::param("Conflicting rule prefix")
            .more("one rule's prefix must not begin with another's, and an empty prefix conflicts with all others")
    };
    let prefix = |rule: &LcRule| {
        rule.filter.as_ref().map(|filter| filter.prefix.clone()).unwrap_or_default()
    };
    let prefixes: Vec<String> = rules.iter().map(prefix).collect();
    for prefix in &prefixes {
        if rules.len() > 1 && prefix.is_empty() {
            return Err(conflict());
        }
        if prefix.starts_with('/') {
            return Err(ApiError::param("Rule prefix cannot start with '/'"));
        }
    }
    // After sorting, a prefix stands right before a string that begins with it.
    let mut sorted = prefixes;
    sorted.sort_unstable();
    if sorted.windows(2).any(|pair| pair[1].starts_with(&pair[0])) {
        return Err(conflict());
    }
    Ok(())
}

/// Whether the volume has the classes that the rules move files to.
///
/// # Errors
/// [`errors::NO_SUPPORT_STORAGE_CLASS`].
pub fn check_classes(configuration: &LcConfiguration, volume: &Volume) -> Result<(), ApiError> {
    let allowed = &volume.allowed_storage_class;
    let known = |transition: &LcTransition| match transition.storage_class.as_str() {
        HDD => allowed.contains(&StorageClass::REPLICA_HDD),
        BLOBSTORE => allowed.contains(&StorageClass::BLOBSTORE),
        _ => false,
    };
    let mut transitions = configuration.rules.iter().flat_map(|rule| &rule.transitions);
    if allowed.len() < 2 || !transitions.all(known) {
        let there = format!(
            "the volume allows {}, but the rules need other storage classes: add them with /vol/addAllowedStorageClass",
            class_names(allowed)
        );
        return Err(errors::NO_SUPPORT_STORAGE_CLASS.more(there));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::Time;
    use crate::model::LcFilter;

    fn rule(id: &str, prefix: &str, transitions: Vec<LcTransition>) -> LcRule {
        let filter = Some(LcFilter { prefix: prefix.into(), ..LcFilter::default() });
        LcRule { id: id.into(), status: "Enabled".into(), filter, transitions, ..LcRule::default() }
    }

    fn days(days: i64, class: &str) -> LcTransition {
        LcTransition { days: Some(days), storage_class: class.into(), ..LcTransition::default() }
    }

    fn refused(rules: Vec<LcRule>) -> String {
        let configuration = LcConfiguration { rules: rules.into(), ..LcConfiguration::default() };
        check(&configuration).map_or_else(|fault| fault.msg.into_owned(), |()| String::new())
    }

    #[test]
    fn rules_are_checked_in_the_order_of_v3_5_3() {
        let good = |id, prefix| rule(id, prefix, vec![days(1, HDD), days(2, BLOBSTORE)]);
        let with = |transitions| refused(vec![rule("a", "", transitions)]);
        assert_eq!(refused(vec![good("a", "")]), "");
        assert_eq!(refused(vec![good("a", "x"), good("b", "y")]), "");
        assert_eq!(refused(Vec::new()), "No Lifecycle Rules found in request");
        assert_eq!(
            refused(vec![good("a", "x"), good("a", "y")]),
            "Rule ID must be unique. Found same ID for more than one rule"
        );
        assert_eq!(refused(vec![good("a_b", "")]), "Invalid Rule ID");
        assert_eq!(with(vec![days(2, HDD), days(2, BLOBSTORE)]), MALFORMED);
        assert_eq!(
            with(vec![days(0, HDD)]),
            "'Days' for Expiration action must be a positive integer"
        );
        let on = |date: &str| LcTransition {
            date: Some(Time::parse(date).unwrap()),
            storage_class: HDD.into(),
            ..LcTransition::default()
        };
        assert_eq!(with(vec![on("9999-12-31T00:00:00Z")]), "");
        assert_eq!(with(vec![on("9999-12-31T00:00:01Z")]), "'Date' must be at midnight GMT");
        assert_eq!(refused(vec![good("a", "/x")]), "Rule prefix cannot start with '/'");
        assert_eq!(refused(vec![good("a", ""), good("b", "y")]), "Conflicting rule prefix");
        assert_eq!(
            refused(vec![good("a", "ab"), good("b", "x"), good("c", "abc")]),
            "Conflicting rule prefix"
        );
    }

    #[test]
    fn a_malformed_rule_is_named_with_what_is_wrong() {
        let why = |rule: LcRule| {
            let refused =
                check(&LcConfiguration { rules: vec![rule].into(), ..LcConfiguration::default() })
                    .unwrap_err();
            refused.text().strip_prefix(MALFORMED).expect("it begins as before").to_owned()
        };
        let both = LcTransition {
            date: Some(Time::parse("9999-12-31T00:00:00Z").unwrap()),
            ..days(1, HDD)
        };
        assert_eq!(
            why(rule("a", "", vec![both])),
            "; rule \"a\": a transition must have either Days or Date"
        );
        assert_eq!(
            why(rule("a", "", vec![days(1, "SSD")])),
            "; rule \"a\": the StorageClass of a transition must be HDD or BLOBSTORE"
        );
        assert!(
            why(rule("a", "", vec![days(2, HDD), days(1, BLOBSTORE)]))
                .contains("HDD before they move to BLOBSTORE")
        );
        assert!(
            why(LcRule { status: "on".into(), ..rule("a", "", vec![days(1, HDD)]) })
                .ends_with("Enabled or Disabled")
        );
    }
}
