package embedded

import "github.com/nats-io/nats-server/v2/server"

// Reservations describes the storage limits of a server, and the streams of which it stores a replica.
type Reservations struct {
	MaxStore, MaxMemory int64 // in bytes; 0 if they are unknown
	Streams             []Reservation
}

// Reservation describes the storage that one stream reserves.
type Reservation struct {
	Stream     string
	Subjects   []string
	Bytes      int64
	IsInMemory bool
}

// Reservations returns the zero value unless the server is running.
func (e *Server) Reservations() (r Reservations) {
	if e == nil || !e.running.Load() {
		return r
	}
	local, err := e.server.Jsz(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true, Config: true})
	if err != nil {
		return r
	}
	r.MaxStore, r.MaxMemory = local.Config.MaxStore, local.Config.MaxMemory
	for _, account := range local.AccountDetails {
		for _, s := range account.Streams {
			r.Streams = append(r.Streams, Reservation{s.Name, s.Config.Subjects, s.Config.MaxBytes, s.Config.Storage == server.MemoryStorage})
		}
	}
	return r
}
