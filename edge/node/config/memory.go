package config

import (
	"fmt"
	"strings"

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
	var patterns []string
	for _, class := range c.Classes() {
		if class.IsHistory() && !class.IsInMemory() {
			history, patterns = history+Size(class.MaxBytes()), append(patterns, class.Pattern)
		}
	}
	carried := Size(memlimit.SubjectLists.BytesFor(int64(nodeBytes))) / embedded.ListedSubjectBytes * usualRecordBytes
	if history <= carried {
		return nil
	}
	memory := Size(nodeBytes) / MiB * MiB
	return []string{fmt.Sprintf("history_bytes: the rules %s retain %s, which is more than this node's memory of %s (the lowest of "+
		"the machine's, its cgroup's and GOMEMLIMIT); on a core node, small publications on quiet channels then delay all writes; "+
		"keep the sum below half of a core node's memory", strings.Join(patterns, ", "), history, memory)}
}
