package config

import (
	"fmt"

	"hawser/cluster/fabric/embedded"
	"hawser/proto/support/memlimit"
)

// usualRecordBytes is the size of a typical stored publication, including its subject and headers.
const usualRecordBytes = 300

// MemoryWarnings returns a warning if a core node with the given memory cannot publish quickly to the quiet channels of
// a full history. Only `hawser config check` prints it, because a client node needs no such memory.
func (c Config) MemoryWarnings(nodeBytes uint64) []string {
	if c.NATS.URL != "" || !c.NATS.JetStream || nodeBytes == memlimit.None {
		return nil
	}
	var history Size
	for _, class := range c.Classes() {
		if class.IsHistory() && !class.IsInMemory() {
			history += Size(class.MaxBytes())
		}
	}
	carried := Size(memlimit.SubjectLists.BytesFor(int64(nodeBytes))) / embedded.ListedSubjectBytes * usualRecordBytes
	if history <= carried {
		return nil
	}
	return []string{fmt.Sprintf("history_bytes: the rules retain %s, but a core node with this machine's memory of %s carries "+
		"only about %s of %d-byte publications on many channels; beyond that, each publication on a quiet channel "+
		"delays all writes; lower history_bytes or add memory", history, Size(nodeBytes)/MiB*MiB, carried/MiB*MiB, usualRecordBytes)}
}
