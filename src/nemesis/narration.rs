//! Faults in the words of a finding's story.

/// The start and the end of a fault, by its name in a history or a round. `was` is the verb that fits `who`.
pub(crate) fn narrate(fault: &str, who: &str, was: &str) -> (String, String) {
    match fault {
        "partition" => (
            format!("{who} {was} partitioned"),
            format!("{who} {was} reconnected"),
        ),
        "kill" => (format!("{who} {was} killed"), format!("{who} restarted")),
        "stop" => (format!("{who} {was} stopped"), format!("{who} restarted")),
        "power-loss" => (format!("{who} lost power"), format!("{who} restarted")),
        "pause" => (format!("{who} {was} paused"), format!("{who} resumed")),
        "clock" => (
            format!("the clock of {who} was moved"),
            format!("the clock of {who} was reset"),
        ),
        "slow" => (
            format!("packets of {who} were delayed"),
            "the delays ended".to_owned(),
        ),
        "loss" => (
            format!("{who} lost packets"),
            "the packet loss ended".to_owned(),
        ),
        "reset" => (
            format!("connections of {who} were reset"),
            format!("{who} could connect again"),
        ),
        "lost-replies" => (
            format!("{who} {was} partitioned one way"),
            format!("{who} {was} reconnected"),
        ),
        "hold" => (
            format!("traffic of {who} was held"),
            "that traffic was released".to_owned(),
        ),
        "cut-transfer" => (
            format!("the transfer to {who} was cut by a reset"),
            format!("{who} could connect again"),
        ),
        "stalled-disk" | "disk-slow" => (
            format!("the disk of {who} stalled"),
            format!("the disk of {who} worked again"),
        ),
        "disk-error" | "disk-full" | "disk-read-only" => (
            format!(
                "the disk of {who} became {}",
                fault["disk-".len()..].replace("error", "faulty")
            ),
            format!("the disk of {who} worked again"),
        ),
        "disk-old" => (
            format!("{who} got an old copy of its disk"),
            format!("{who} restarted"),
        ),
        "damage" => (
            format!("files of {who} were damaged"),
            format!("{who} restarted"),
        ),
        "leave" => (
            format!("{who} left the cluster"),
            format!("{who} joined again"),
        ),
        "throttle" => (
            format!("the bandwidth of {who} was limited"),
            "that limit ended".to_owned(),
        ),
        "unreachable" => (
            format!("{who} {was} cut off from the clients"),
            format!("{who} {was} reconnected"),
        ),
        "command" => (
            format!("your command ran on {who}"),
            "that command was undone".to_owned(),
        ),
        "repeat" => (
            "requests were repeated".to_owned(),
            "the repeats ended".to_owned(),
        ),
        "failover" => (
            "the failover began".to_owned(),
            "the failover ended".to_owned(),
        ),
        other => (
            format!("{who} had the fault “{}”", other.replace('-', " ")),
            format!("“{}” ended on {who}", other.replace('-', " ")),
        ),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_fault_of_a_history_has_words_of_its_own() {
        let names = checkers::faults::FAULTS.iter().map(|fault| fault.name);
        for name in names.chain(["disk-slow", "hold", "stop"]) {
            assert!(
                !super::narrate(name, "n1", "was")
                    .0
                    .contains("had the fault"),
                "{name}"
            );
        }
    }
}
