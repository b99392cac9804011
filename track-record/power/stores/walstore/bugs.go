package main

// bug is set at build time: go build -ldflags "-X main.bug=NAME". Empty means none, and commas separate several.
var bug string

// track-record/power/README.md has the source of each.
const (
	// The applied index is saved before the data that it describes.
	indexSavedApart = "index-saved-apart"
	// A snapshot is written under its final name, and loaded even if incomplete.
	partialSnapshot = "partial-snapshot"
	// The leader counts itself toward the quorum before its log is on disk.
	earlySelfAck = "early-self-ack"
	// Compaction removes the log although the snapshot failed.
	snapshotError = "snapshot-error"
	// A snapshot is never synced, and recovery loads what is left of it.
	snapshotUnsynced = "snapshot-unsynced"
	// Recovery appends after a torn record, where the next recovery stops.
	tornTail = "torn-tail"
	// A follower adds the leader's snapshot to its own keys.
	snapshotMerged = "snapshot-merged"
	// A new leader reads before it has committed an entry of its term.
	earlyRead = "early-read"
	// A follower forwards a write again when the reply is lost.
	forwardRetried = "forward-retried"
	// The leader reads under a lease that it measures by the wall clock.
	wallClockLease = "wall-clock-lease"
	// The only snapshot is truncated and rewritten.
	snapshotInPlace = "snapshot-in-place"
	// An I/O error fails one request and turns persistence off.
	logError = "log-error"
	// Snapshots omit tombstones, though the values that they hide can still arrive.
	tombstonePurged = "tombstone-purged"
	// A read returns before its write-back has reached a quorum.
	backgroundRepair = "background-repair"
	// The coordinator's wall clock orders writes.
	wallClockVersions = "wall-clock-versions"
)

// needsLeaderless has the mode of every bug.
var needsLeaderless = map[string]bool{
	indexSavedApart:   false,
	partialSnapshot:   false,
	earlySelfAck:      false,
	snapshotError:     false,
	snapshotUnsynced:  false,
	tornTail:          false,
	snapshotMerged:    false,
	earlyRead:         false,
	forwardRetried:    false,
	wallClockLease:    false,
	snapshotInPlace:   true,
	logError:          true,
	tombstonePurged:   true,
	backgroundRepair:  true,
	wallClockVersions: true,
}
