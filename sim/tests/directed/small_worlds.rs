//! Every small case of the work that needs nodes. Each test judges by what the fake nodes really hold.

// The planner's feature `testing` would build the whole master a second time.
#[path = "../../../src/plan/world/choices.rs"]
mod choices;

mod aborts;
mod copies;
mod damage;
mod meta_contents;
mod scrub_scope;
