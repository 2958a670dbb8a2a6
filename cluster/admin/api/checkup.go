package api

// Checkup is the result of a cluster health check.
type Checkup struct {
	// OK is true if no problems were found.
	OK bool `json:"ok"`
	// Findings lists the problems. Failed nodes, full disks and broken links come first, and the
	// problems that they explain are listed only as their consequences.
	Findings []Finding `json:"findings"`
	// Unsure lists the results of inconclusive checks, which may or may not indicate
	// problems. These results do not affect the "ok" field.
	Unsure []Finding `json:"unsure,omitempty"`
	// Advice lists recommended changes to a cluster that works as it is. They do not affect the "ok"
	// field.
	Advice []Finding `json:"advice,omitempty"`
}

// Finding is one problem found by a health check.
type Finding struct {
	// Where is the location of the problem: a node ID, an admin URL or "cluster".
	Where string `json:"where"`
	// What is a human-readable description of the problem.
	What string `json:"what"`
	// Runbook is the anchor of the relevant section in RUNBOOK.md.
	Runbook string `json:"runbook"`
	// Cause is present if the problem is a fault that can explain other problems.
	Cause *Cause `json:"cause,omitempty"`
}

// Nodes returns f.Cause.Nodes, or nil.
func (f Finding) Nodes() []string {
	if f.Cause == nil {
		return nil
	}
	return f.Cause.Nodes
}

// Consequences returns f.Cause.Consequences, or nil.
func (f Finding) Consequences() []Consequence {
	if f.Cause == nil {
		return nil
	}
	return f.Cause.Consequences
}

// Cause describes the extent of a fault.
type Cause struct {
	// Nodes lists the nodes that have failed, or the ends of a broken link. It is absent for other faults.
	Nodes []string `json:"nodes,omitempty"`
	// Consequences lists the problems that the fault explains.
	Consequences []Consequence `json:"consequences,omitempty"`
}

// Consequence is a problem that is expected to end when its cause has been repaired.
type Consequence struct {
	// Where is the location of the problem: a node ID, an admin URL or "cluster".
	Where string `json:"where"`
	// What is a human-readable description of the problem.
	What string `json:"what"`
	// Runbook is the anchor of the relevant section in RUNBOOK.md.
	Runbook string `json:"runbook"`
}
