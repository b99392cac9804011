//! The terms that no checker's page defines.

/// The names of each term, and its meaning.
pub(super) const TERMS: &[(&[&str], &str)] = &[
    (
        &["held", "valid"],
        "Nothing in this history violates the claim, although something could have. This is no \
         proof: another run may violate it.",
    ),
    (
        &["violated", "refuted"],
        "The history contradicts the claim. The finding names the operations that prove it.",
    ),
    (
        &["undecided"],
        "The history lacks what the check needs, or a search ran out of time or memory. The \
         verdict says which, and what would decide it.",
    ),
    (
        &["not-valid"],
        "The harness, a host or a fault failed, so the run proves nothing about the system.",
    ),
    (
        &["ok"],
        "The operation took effect between its invocation and its completion.",
    ),
    (
        &["fail"],
        "The operation did not take effect, and never will.",
    ),
    (
        &["info", "indeterminate"],
        "The outcome of the operation is unknown: it may take effect at any time after its \
         invocation, or never. schism never guesses.",
    ),
    (
        &["power"],
        "How much a check could have found in this history: reads that could have been stale, \
         pairs whose order could have been wrong, elements that could have been lost. A claim \
         that nothing could have violated is undecided, not held.",
    ),
    (
        &["history"],
        "The events of a run in order: the invocations and completions of operations, and the \
         faults.",
    ),
    (
        &["operation", "event", "invocation", "completion"],
        "An operation is one request of a client. The history has two events for it: the \
         invocation, and the completion with the outcome ok, fail or info.",
    ),
    (
        &["process", "session"],
        "A sequence of operations by one client, one at a time. After an info outcome the client \
         continues as a new process.",
    ),
    (
        &["trial"],
        "A test: a system, a workload, faults, and the expected verdicts. A run executes a trial \
         with one seed.",
    ),
    (
        &["round"],
        "One combination of a load, a fault and what follows it, after which the cluster is checked. A long trial plays many.",
    ),
    (
        &["bug", "fingerprint"],
        "The violations that have one symptom, and whose nodes had just been through the same. Its fingerprint is the same in every \
         run, so a file for --known can list it.",
    ),
    (
        &["crash-point"],
        "A system call with which a server changes a file. schism kills the server just before or after it.",
    ),
    (
        &["checklist", "waived"],
        "What a pass needs: a test of each promised claim, declared fault and described procedure. An entry is waived if a flag \
         such as --skip leaves it out.",
    ),
    (
        &["campaign"],
        "Several runs that are recorded and reported together.",
    ),
    (
        &["workload"],
        "The operations that clients send, with the claims that are checked on them. See `schism \
         list workloads`.",
    ),
    (
        &["claim", "checker"],
        "A claim is a property that a history can violate, such as linearizable. A checker \
         decides it. See `schism list claims`.",
    ),
    (
        &["anomaly", "finding", "counterexample"],
        "An anomaly is a kind of violation, such as a stale read. A finding is one instance of \
         it, with the operations that prove it.",
    ),
    (
        &["certificate"],
        "The proof of a verdict, as written by `schism check --certificate`. `schism verify` \
         checks it independently of the checkers.",
    ),
    (
        &["nemesis", "fault"],
        "The nemesis injects faults during a run, and heals them. See `schism list faults`.",
    ),
    (
        &["partition"],
        "A network fault that drops the packets between groups of nodes.",
    ),
    (
        &["split-brain"],
        "Two nodes act as the leader at once, usually on the two sides of a partition.",
    ),
    (
        &["quorum"],
        "The number of replicas that must respond to a read or a write. See `schism quorum`.",
    ),
    (
        &["control-node"],
        "The machine on which schism and the clients run. Its monotonic clock timestamps every \
         event.",
    ),
    (
        &["isolation-level"],
        "A rule for which anomalies concurrent transactions may show. Claims use the definitions \
         of the literature; a database may mean something else by the same name. `schism levels` \
         tests what it means.",
    ),
    (
        &["cycle", "dependency-cycle"],
        "Transactions of which each must precede the next, and the last the first, so that no \
         order satisfies all their dependencies. The kinds of its edges (ww, wr, rw, so, rt) \
         determine the anomaly and the isolation levels that forbid it.",
    ),
    (
        &["write-dependency", "ww"],
        "An edge from T1 to T2: T2 wrote a later version of a key that T1 wrote.",
    ),
    (
        &["read-dependency", "wr"],
        "An edge from T1 to T2: T2 read a version that T1 wrote.",
    ),
    (
        &["anti-dependency", "rw"],
        "An edge from T1 to T2: T1 read a key and did not see the later version that T2 wrote. \
         It is a predicate anti-dependency if the key was missing from a range that T1 read.",
    ),
    (
        &["session-order", "so"],
        "An edge from T1 to T2: one process ran T1 and then T2. The name of a cycle with such an \
         edge ends in -process.",
    ),
    (
        &["real-time-order", "rt"],
        "An edge from T1 to T2: T1 completed before T2 was invoked. The name of a cycle with \
         such an edge ends in -realtime.",
    ),
    (
        &[
            "garbage-read",
            "phantom-read",
            "phantom-value",
            "phantom-element",
        ],
        "A read returned a value that nobody had written. Checkers record it under one of these \
         identifiers. For the SQL phantom, in which a range read gains or loses a row, see \
         `phantom`.",
    ),
];
