package api

// RetiredStreams lists the streams that no channel rule uses any more.
type RetiredStreams struct {
	// Streams is sorted by name.
	Streams []RetiredStream `json:"streams"`
}

// RetiredStream is a stream that keeps its data in case its rule returns.
type RetiredStream struct {
	// Name is the name of the JetStream stream.
	Name string `json:"name"`
	// Tenant is the registered tenant that owns the stream. It is absent for a shared stream.
	Tenant string `json:"tenant,omitempty"`
	// Pattern is the pattern of the stream's rule. It is absent if the stream does not respond.
	Pattern string `json:"pattern,omitempty"`
	// Messages is the number of stored publications or state records.
	Messages uint64 `json:"messages"`
	// Bytes is the size of the data on each replica.
	Bytes uint64 `json:"bytes"`
	// Reserved is the storage that NATS reserves for the stream on each replica, in bytes.
	Reserved uint64 `json:"reserved_bytes"`
}

// MayHaveData reports whether the stream has messages or does not respond.
func (s RetiredStream) MayHaveData() bool { return s.Messages > 0 || s.Pattern == "" }

// DeletedStream confirms that a retired stream was deleted.
type DeletedStream struct {
	// Name is the name of the stream.
	Name string `json:"name"`
}
