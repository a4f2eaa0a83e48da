//! Whose request is being handled. Changes note it.

use crate::wire::reply::ApiError;
use std::cell::RefCell;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};

thread_local! {
    static CALLER: RefCell<Option<Arc<Caller>>> = const { RefCell::new(None) };
}

/// Who asks, and for what.
#[derive(Debug, Default)]
pub struct Caller {
    pub addr: String,
    /// The caller's credential, such as `token anna`; "" if only its address is known.
    pub name: String,
    pub standing: Standing,
    /// What goes into the audit record of a change; none does for what nodes and clients report.
    pub request: Option<Request>,
    /// The number of that record.
    pub number: OnceLock<u64>,
    /// That record is committed.
    pub noted: OnceLock<()>,
    /// The request is a dry run. It is set when its change has passed all checks.
    pub dry_run: Option<OnceLock<()>>,
}

/// On what grounds a caller may make its change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    #[default]
    Full,
    /// Only as the owner of the volume, who may lift no limit.
    Owner,
    /// Only as a CubeFS program without a role, which may do nothing that cannot be undone.
    Tolerated,
}

/// A request without its secrets.
#[derive(Debug, Default)]
pub struct Request {
    pub route: &'static str,
    pub asked: String,
    pub volume: String,
    /// A good reply does not say that anything was done, as with GraphQL.
    pub may_only_read: bool,
}

/// The caller; none for what the masters do by themselves.
pub(crate) fn caller() -> Option<Arc<Caller>> {
    CALLER.with_borrow(Option::clone)
}

pub(crate) fn is_dry_run() -> bool {
    caller().is_some_and(|it| it.dry_run.is_some())
}

/// Called just before a change is made. A dry run ends here with an error, so that its handler goes no
/// further. If `check` passes, the reply is a success all the same.
pub(crate) fn end_dry_run(check: impl FnOnce() -> Result<(), ApiError>) -> Result<(), ApiError> {
    let caller = caller();
    let Some(passed) = caller.as_ref().and_then(|it| it.dry_run.as_ref()) else { return Ok(()) };
    check()?;
    passed.get_or_init(|| ());
    Err(ApiError::internal("dry run"))
}

/// The caller for people; "" for the masters themselves.
pub(crate) fn caller_text() -> String {
    caller().map_or_else(String::new, |caller| caller.text())
}

impl Caller {
    /// The caller's credential and address.
    pub fn text(&self) -> String {
        text(&self.name, &self.addr)
    }
}

/// A caller for display: its credential, if any, and its address.
pub fn text(name: &str, addr: &str) -> String {
    match name {
        "" => addr.to_owned(),
        name => format!("{name} from {addr}"),
    }
}

/// A future that works for a caller.
pub struct WorkFor<F> {
    caller: Option<Arc<Caller>>,
    work: F,
}

/// Notes that `work` is done for this caller.
pub fn work_for<F: Future + Unpin>(caller: Arc<Caller>, work: F) -> WorkFor<F> {
    WorkFor { caller: Some(caller), work }
}

/// Notes that `work` is the masters' own, although a request has led to it: a finding that they record is no
/// change by the caller, and does not end a dry run.
pub(crate) fn own_work<F: Future>(work: F) -> WorkFor<Pin<Box<F>>> {
    WorkFor { caller: None, work: Box::pin(work) }
}

/// Puts the last caller back, even when the work panics.
struct Before(Option<Arc<Caller>>);

impl Drop for Before {
    fn drop(&mut self) {
        CALLER.set(self.0.take());
    }
}

impl<F: Future + Unpin> Future for WorkFor<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let _before = Before(CALLER.replace(self.caller.clone()));
        Pin::new(&mut self.work).poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;

    #[tokio::test]
    async fn the_caller_is_known_as_long_as_his_work_runs() {
        let caller = |name: &str| {
            let (addr, name) = ("10.0.0.1".to_owned(), name.to_owned());
            Arc::new(Caller { addr, name, ..Caller::default() })
        };
        assert_eq!(work_for(caller(""), Box::pin(async { caller_text() })).await, "10.0.0.1");
        assert_eq!(caller_text(), "");
        let asked = work_for(caller("token anna"), Box::pin(async { caller_text() }));
        assert_eq!(asked.await, "token anna from 10.0.0.1");
        assert_eq!(work_for(caller("token anna"), own_work(async { caller_text() })).await, "");
        work_for(caller(""), ready(())).await;
        assert_eq!(caller_text(), "");
    }
}
