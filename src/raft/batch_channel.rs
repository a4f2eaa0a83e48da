//! A channel whose receiver sleeps until enough has come. To wake a task for each item would cost
//! more than the item.

use std::sync::Arc;
use std::sync::atomic::{AtomicIsize, Ordering};
use tokio::sync::Notify;
use tokio::sync::mpsc;

pub struct Sender<T> {
    items: mpsc::UnboundedSender<T>,
    bell: Arc<Bell>,
}

pub struct Receiver<T> {
    items: mpsc::UnboundedReceiver<T>,
    bell: Arc<Bell>,
}

#[derive(Default)]
struct Bell {
    /// It rings after so many more items.
    missing: AtomicIsize,
    rung: Notify,
}

pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let ((sender, receiver), bell) = (mpsc::unbounded_channel(), Arc::<Bell>::default());
    (Sender { items: sender, bell: bell.clone() }, Receiver { items: receiver, bell })
}

impl<T> Sender<T> {
    /// False: the receiver is gone, and the item may be neither taken nor dropped.
    pub fn send(&self, item: T) -> bool {
        drop(self.items.send(item));
        if self.bell.missing.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.bell.rung.notify_one();
        }
        !self.items.is_closed()
    }
}

impl<T> Receiver<T> {
    /// Returns when so many items wait, or earlier.
    pub async fn wait_for(&mut self, count: usize) {
        let missing = &self.bell.missing;
        missing.swap(count.try_into().unwrap_or(isize::MAX), Ordering::AcqRel);
        // An item that is being sent may count twice, but never not at all.
        let there = self.items.len() as isize;
        if missing.fetch_sub(there, Ordering::AcqRel) > there {
            self.bell.rung.notified().await;
        }
    }

    pub fn take(&mut self) -> Option<T> {
        self.items.try_recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use futures::FutureExt;
    use std::pin::pin;

    #[test]
    fn the_receiver_wakes_with_the_last_item_that_it_waits_for() {
        let (sender, mut receiver) = channel();
        assert!(sender.send(1));
        assert!(receiver.wait_for(1).now_or_never().is_some());
        let mut three = pin!(receiver.wait_for(3));
        assert!(three.as_mut().now_or_never().is_none());
        assert!(sender.send(2));
        assert!(three.as_mut().now_or_never().is_none());
        assert!(sender.send(3));
        assert!(three.now_or_never().is_some());
    }

    /// A lost ring lets it hang.
    #[tokio::test(flavor = "multi_thread")]
    async fn no_ring_is_lost_between_threads() {
        let (sender, mut receiver) = channel();
        let (env, sender) = (production(), Arc::new(sender));
        for _ in 0..10_000 {
            for _ in 0..3 {
                let sender = sender.clone();
                env.spawn("sender", async move { assert!(sender.send(())) });
            }
            let mut missing = 3;
            while missing > 0 {
                receiver.wait_for(missing).await;
                missing -= std::iter::from_fn(|| receiver.take()).count();
            }
        }
    }
}
