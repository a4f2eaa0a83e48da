//! Users, their access keys, and which users a volume has.

use super::codes::UserType;
use crate::record::record;
use std::collections::BTreeMap;

record! {
    /// `#user#<id>`.
    pub struct User at Key::User(user_id) {
        user_id: String = "user_id";
        access_key: String = "access_key";
        secret_key: String = "secret_key";
        policy: UserPolicy = "policy";
        user_type: UserType = "user_type";
        /// Local time, `2006-01-02 15:04:05`.
        create_time: String = "create_time";
        description: String = "description";
        empty: bool = "EMPTY";
    }
}

record! {
    /// What a user owns and may do.
    pub struct UserPolicy {
        own_vols: Vec<String> = "own_vols";
        /// Permissions and actions by volume.
        authorized_vols: BTreeMap<String, Vec<String>> = "authorized_vols";
    }
}

record! {
    /// `#ak#<access key>`: whose key it is.
    pub struct AccessKey at Key::AccessKey(access_key) {
        access_key: String = "access_key";
        user_id: String = "user_id";
        /// SHA-1 of the password, hexadecimal.
        password: String = "password";
    }
}

record! {
    /// `#voluser#<volume>`: the users that own or may use a volume.
    pub struct VolumeUsers at Key::VolumeUsers(volume) {
        volume: String = "vol";
        user_ids: Vec<String> = "user_id";
    }
}
