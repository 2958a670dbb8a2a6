package journal

import "hawser/proto/support/wakeup"

// Refresh schedules an immediate check of the journal stream. It does not block.
func (j *Journal) Refresh() { wakeup.Send(j.checkKick) }

// Refresh schedules an immediate check of the stream that stores the readers' positions. It
// does not block.
func (m *Marks) Refresh() { wakeup.Send(m.checkKick) }
