//! The parameters that `/admin/createVol` and `/vol/update` share. What a request does not name
//! stays as it is in the record.

use crate::api::routing::params::{Params, Value};
use crate::api::routing::route::*;
use crate::model::{Attribute, Place, Volume};
use crate::view::tx_mask;
use crate::wire::reply::ApiError;
use std::fmt::Display;
use std::ops::RangeInclusive;

/// Longest time that deleted files are kept, minutes.
const TRASH_INTERVAL_MAX: i64 = 525_600;

/// The parameters of [`Volume::ATTRIBUTES`].
pub const ATTRIBUTES: &[Input] = &{
    let mut inputs = [may("", Text); Volume::ATTRIBUTES.len()];
    let mut at = 0;
    while at < inputs.len() {
        let Attribute { param, place, .. } = &Volume::ATTRIBUTES[at];
        let kind = match place {
            Place::Flag(_) => Bool,
            Place::Text(_) => Text,
            Place::Number(..) => I64,
        };
        inputs[at] = may(param, kind);
        at += 1;
    }
    // /openapi.json lists `remoteCachePath` behind `remoteCacheAutoPrepare`.
    inputs.swap(1, 2);
    inputs
};

/// Sets the attributes that a request names. v3.5.3 refuses a wrong value in other words when it
/// creates a volume.
pub fn set_attributes(p: &Params, volume: &mut Volume, creating: bool) -> Result<(), ApiError> {
    fn read<T: Value + Default>(p: &Params, key: &str, creating: bool) -> Result<T, ApiError> {
        if creating { p.valid_or(key, T::default()) } else { p.arg(key) }
    }
    for Attribute { param, place, .. } in Volume::ATTRIBUTES.iter().filter(|a| p.has(a.param)) {
        match place {
            Place::Flag(of) => *of(volume) = read(p, param, creating)?,
            Place::Text(of) => *of(volume) = p.get(param).to_owned(),
            Place::Number(of, range) => {
                *of(volume) = within(range, read(p, param, creating)?, param, "")?
            }
        }
    }
    Ok(())
}

/// `enableTxMask` with `txForceReset`, given the present mask; `None` when it is missing.
pub fn transaction_mask(p: &Params, present: u8) -> Result<Option<u8>, ApiError> {
    let Some(text) = p.optional("enableTxMask") else { return Ok(None) };
    let reset = p.valid_or("txForceReset", false)?;
    let wanted = tx_mask::parse(text)?;
    Ok(Some(tx_mask::changed(present, wanted, reset)))
}

/// Time-out, conflict retries and their interval of transactions.
pub fn set_transactions(p: &Params, volume: &mut Volume) -> Result<(), ApiError> {
    let (timeout, retries, interval) = (
        &mut volume.tx_timeout,
        &mut volume.tx_conflict_retry_num,
        &mut volume.tx_conflict_retry_interval,
    );
    for (key, value, range, name, unit) in [
        ("txTimeout", timeout, 1..=60, "txTimeout", " minutes"),
        ("txConflictRetryNum", retries, 1..=1000, "txRetryNum", ""),
        ("txConflictRetryInterval", interval, 10..=1000, "txInterval", " ms"),
    ] {
        if p.has(key) {
            *value = within(&range, p.valid_or(key, 0u64)?, name, unit)? as i64;
        }
    }
    Ok(())
}

/// `trashInterval`, minutes.
pub fn trash_interval(p: &Params, present: i64) -> Result<i64, ApiError> {
    let minutes = p.valid_or("trashInterval", present)?;
    if minutes > TRASH_INTERVAL_MAX {
        return Err(ApiError::param(format!(
            "trash interval can't great than {TRASH_INTERVAL_MAX}, now {minutes}"
        )));
    }
    Ok(minutes)
}

/// `value`, unless it is out of range. The refusal calls it `name`.
fn within<T: PartialOrd + Display>(
    range: &RangeInclusive<T>,
    value: T,
    name: &str,
    unit: &str,
) -> Result<T, ApiError> {
    if range.contains(&value) {
        return Ok(value);
    }
    let (least, most) = (range.start(), range.end());
    Err(ApiError::param(format!("{name}({value}) value range [{least}-{most}]{unit}")))
}
