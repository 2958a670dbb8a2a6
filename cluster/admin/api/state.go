package api

// StateKeys lists keys of a state channel.
type StateKeys struct {
	// Keys lists the streaming keys first and then the other keys. Each group is sorted by key.
	Keys []StateKey `json:"keys"`
	// Total is the number of keys that have the requested prefix, including unlisted keys.
	Total int `json:"total"`
}

// StateKey is one key of a state channel.
type StateKey struct {
	// Key is the name of the key.
	Key string `json:"key"`
	// Value is the value as JSON text, truncated to 256 bytes.
	Value string `json:"value"`
	// Truncated is true if Value is only the beginning of the value.
	Truncated bool `json:"truncated,omitempty"`
	// Bytes is the full size of the value as JSON text.
	Bytes int `json:"bytes"`
	// Status is the status of a streamed answer. It is absent for other keys.
	Status string `json:"status,omitempty" enum:"streaming,done,cancelled"`
	// Session and User identify the owner of an ephemeral key.
	Session string `json:"session,omitempty"`
	User    string `json:"user,omitempty"`
}
