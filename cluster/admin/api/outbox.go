package api

// TakeOverOutbox is a request to make this cluster the owner of the PostgreSQL outbox in its outbox.url.
type TakeOverOutbox struct {
	// Force allows the change while another cluster is running the outbox.
	Force bool `json:"force,omitempty"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// OutboxOwner is the result of taking over the PostgreSQL outbox.
type OutboxOwner struct {
	// Owner is the ID of this cluster.
	Owner string `json:"owner"`
	// Former is the ID of the previous owner. It is absent if none was recorded.
	Former string `json:"former,omitempty"`
}
