//! A wait with a deadline. Most end at once, and those set no timer.

use super::{Clock, Elapsed, Mono};
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

pin_project_lite::pin_project! {
    /// See [`Env::until`](super::Env::until).
    #[must_use = "futures do nothing unless they are awaited"]
    pub struct Until<'a, F> {
        clock: &'a dyn Clock,
        deadline: Mono,
        timer: Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>,
        #[pin]
        future: F,
    }
}

impl<'a, F> Until<'a, F> {
    pub(super) fn new(clock: &'a dyn Clock, deadline: Mono, future: F) -> Self {
        Self { clock, deadline, timer: None, future }
    }
}

impl<F: Future> Future for Until<'_, F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if let Poll::Ready(output) = this.future.poll(cx) {
            return Poll::Ready(Ok(output));
        }
        let timer = this.timer.get_or_insert_with(|| this.clock.sleep_until(*this.deadline));
        timer.as_mut().poll(cx).map(|()| Err(Elapsed))
    }
}
