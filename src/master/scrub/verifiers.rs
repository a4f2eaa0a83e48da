//! Enables and disables verifiers.

use crate::master::Master;
use crate::master::access::rights::random_secret;
use crate::wire::reply::ApiError;

/// Port 0 disables them. The key is made once, and kept unless a new one is asked for.
pub async fn set(master: &Master, actor: &str, port: u16, new_key: bool) -> Result<(), ApiError> {
    let key = random_secret(&master.env);
    let changed = super::change(master, actor, |_, scrub| {
        let reading = &mut scrub.reading;
        reading.verifier_port = port;
        if new_key || (port != 0 && reading.verifier_key.is_empty()) {
            reading.verifier_key.clone_from(&key);
        }
        Ok(())
    });
    changed.await
}
