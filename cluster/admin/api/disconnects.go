package api

import "time"

// Disconnects holds the cluster's disconnect rate and its time to reconnect. Both come from the
// session journal, so they include the connections of nodes that have crashed.
type Disconnects struct {
	// Hour covers the last hour.
	Hour DisconnectPeriod `json:"hour"`
	// Day covers the last 24 hours.
	Day DisconnectPeriod `json:"day"`
	// Incomplete explains why the figures lack the newest records, for example because the
	// journal is unavailable. It is absent if the figures are current.
	Incomplete string `json:"incomplete,omitempty"`
}

// DisconnectPeriod describes the disconnects of one period. A disconnect is an established
// connection that ended because of hawser, its machines or a deploy.
type DisconnectPeriod struct {
	// Since is the start of the period. The period is shorter than its name says if the
	// journal does not reach back that far.
	Since time.Time `json:"since"`
	// RatePercent is the disconnect rate: the mean number of disconnects in five minutes, as a
	// percentage of the mean number of open connections.
	RatePercent float64 `json:"rate_percent"`
	// Count is the number of disconnects in the period.
	Count int `json:"count"`
	// Causes counts the disconnects by close cause.
	Causes map[string]int `json:"causes"`
	// MeanConnections is the mean number of open connections in the period.
	MeanConnections float64 `json:"mean_connections"`
	// Reconnects is the number of sessions that resumed after a disconnect. Only these have a
	// time to reconnect.
	Reconnects int `json:"reconnects"`
	// ReconnectP50MS is the median time from a disconnect until the session resumed, in
	// milliseconds. It is 0 if no session resumed.
	ReconnectP50MS float64 `json:"reconnect_p50_ms"`
	// ReconnectP99MS is the 99th percentile of the time from a disconnect until the session
	// resumed, in milliseconds. It is 0 if no session resumed.
	ReconnectP99MS float64 `json:"reconnect_p99_ms"`
}

// UserAutopsy explains how the recent connections of a user ended, according to the session
// journal.
type UserAutopsy struct {
	// Tenant is the tenant that the user belongs to.
	Tenant string `json:"tenant"`
	// User is the user ID that was looked up.
	User string `json:"user"`
	// Verdict states when and why the user's most recent connection ended.
	Verdict string `json:"verdict"`
	// Since is the time of the oldest journal record that was searched.
	Since time.Time `json:"since"`
	// Sessions lists the user's sessions with their events in the searched period. The session
	// with the most recent event is first.
	Sessions []Autopsy `json:"sessions"`
	// More is true if the period has more than 1000 events, of which the oldest were omitted.
	More bool `json:"more"`
}
