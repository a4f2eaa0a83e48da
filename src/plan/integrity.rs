//! Which replicas have the right contents, and how the master finds out.

pub mod backups;
pub mod bandwidth;
pub mod compare;
pub mod copies;
pub mod last_sizes;
pub mod meta_agreement;
pub mod meta_contents;
pub mod meta_scrub;
pub mod origins;
pub mod overdue;
pub mod power_loss;
pub mod scrub;
