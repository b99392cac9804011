package main

import (
	"fmt"
	"log"
	"os"
	"sync"
)

const (
	compactEvery   = 200
	cellsPerRecord = 128
	snapshotName   = "snapshot-%08d"
	walName        = "wal-%08d"
	appliedName    = "applied"
)

// storage keeps a node's whole state as a snapshot and the log of the same generation. An I/O error ends the process.
type storage struct {
	env

	pendingMu sync.Mutex
	pending   []byte

	filesMu    sync.Mutex
	generation int
	wal        file
	disabled   bool // only with the bug logError
}

// restore replays the files, and then has the node save a checkpoint. What was read may be only in the page cache,
// where a second fsync does not secure it if the first has failed. Rewriting it does, and drops a torn tail too.
func (s *storage) restore(replay func(record), checkpoint func()) {
	var records []record
	if snapshots := s.generations(snapshotName); len(snapshots) > 0 {
		s.generation = snapshots[len(snapshots)-1]
		name := fmt.Sprintf(snapshotName, s.generation)
		records = s.load(name)
		complete := len(records) > 0 && records[len(records)-1].End
		if !complete && !s.hasBug(partialSnapshot) && !s.hasBug(snapshotUnsynced) && !s.hasBug(snapshotInPlace) {
			s.exit(fmt.Errorf("%s is damaged", name))
		}
	}
	for _, generation := range s.generations(walName) {
		if generation >= s.generation {
			s.generation = generation
			records = append(records, s.load(fmt.Sprintf(walName, generation))...)
		}
	}
	if s.hasBug(indexSavedApart) {
		if data, err := s.disk.read(appliedName); err == nil {
			records = append(records, decode(data)...)
		}
	}
	for _, r := range records {
		replay(r)
	}
	log.Printf("recovered %d records", len(records))
	if s.hasBug(tornTail) {
		s.openLog(os.O_APPEND)
		s.must(s.wal.Sync())
		return
	}
	checkpoint()
}

// generations lists the files of one kind, oldest first.
func (s *storage) generations(format string) (all []int) {
	names, err := s.disk.list()
	s.must(err)
	for _, name := range names {
		var generation int
		if _, err := fmt.Sscanf(name, format, &generation); err == nil && name == fmt.Sprintf(format, generation) {
			all = append(all, generation)
		}
	}
	return all
}

func (s *storage) load(name string) []record {
	data, err := s.disk.read(name)
	s.must(err)
	return decode(data)
}

func (s *storage) add(r record) {
	s.pendingMu.Lock()
	defer s.pendingMu.Unlock()
	s.pending = r.appendTo(s.pending)
}

// flush makes all records that were added before it durable. Concurrent callers share a write.
// It returns false only with the bug logError.
func (s *storage) flush() bool {
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	s.pendingMu.Lock()
	batch := s.pending
	s.pending = nil
	s.pendingMu.Unlock()
	if len(batch) == 0 || s.disabled {
		return true
	}
	_, err := s.wal.Write(batch)
	if err == nil {
		err = s.wal.Sync()
	}
	if err != nil && s.hasBug(logError) {
		log.Print(err)
		s.disabled = true
		return false
	}
	s.must(err)
	return true
}

// checkpoint starts a generation with this state and removes the older ones. The caller keeps others from adding records.
func (s *storage) checkpoint(head record, cells table) {
	s.flush()
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	if s.disabled {
		return
	}
	if !s.hasBug(snapshotInPlace) {
		s.generation++
	}
	save := s.replaceFile
	if s.hasBug(partialSnapshot) || s.hasBug(snapshotInPlace) {
		save = s.writeFile
	}
	err := save(fmt.Sprintf(snapshotName, s.generation), s.snapshot(head, cells))
	if !s.hasBug(snapshotError) {
		s.must(err)
	}
	s.openLog(os.O_TRUNC)
	s.removeOld(walName)
	if err == nil {
		s.removeOld(snapshotName)
	}
}

func (s *storage) snapshot(head record, cells table) []record {
	records, chunk := []record{head}, table{}
	for key, c := range cells {
		if !c.Live && s.hasBug(tombstonePurged) {
			continue
		}
		if chunk[key] = c; len(chunk) == cellsPerRecord {
			records, chunk = append(records, record{Cells: chunk}), table{}
		}
	}
	return append(records, record{Cells: chunk, End: true})
}

func (s *storage) replaceFile(name string, records []record) error {
	if err := s.writeFile(name+".tmp", records); err != nil {
		return err
	}
	if err := s.disk.rename(name+".tmp", name); err != nil {
		return err
	}
	return s.disk.syncDirectory()
}

func (s *storage) writeFile(name string, records []record) error {
	f, err := s.disk.open(name, os.O_TRUNC)
	if err != nil {
		return err
	}
	defer f.Close()
	for _, r := range records {
		if _, err := f.Write(r.appendTo(nil)); err != nil {
			return err
		}
	}
	if s.hasBug(snapshotUnsynced) {
		return nil
	}
	return f.Sync()
}

func (s *storage) openLog(mode int) {
	if s.wal != nil {
		s.must(s.wal.Close())
	}
	wal, err := s.disk.open(fmt.Sprintf(walName, s.generation), mode)
	s.must(err)
	s.must(s.disk.syncDirectory())
	s.wal = wal
}

func (s *storage) removeOld(format string) {
	for _, generation := range s.generations(format) {
		if generation < s.generation {
			s.must(s.disk.remove(fmt.Sprintf(format, generation)))
		}
	}
}
