//! The problem of events that the sink has rejected, and whose records are therefore missing.

use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// The finding for a dead-letter queue with `count` messages.
pub fn finding(queue: &str, count: u32) -> Option<Finding> {
    (count > 0).then(|| {
        let problem = format!("events that the sink has rejected wait in the queue {queue}: {count}");
        let fix = "remove the cause, which the sink's log has as `notification dead-lettered`. Then move the events \
                   back to the queue in their header x-ordain-queue, or drop them with `rabbitmqctl purge_queue`";
        Finding::new(Check::DeadLetters, problem, fix).about(queue)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_is_one_problem_until_it_is_empty() {
        assert_eq!(finding("dead", 0), None);
        assert!(finding("dead", 1).unwrap().is_same_problem(&finding("dead", 2).unwrap()));
    }
}
