package tlsrecord

import "errors"

// ErrClosed is returned after the half of the connection that a method uses has been closed.
var ErrClosed = errors.New("tlsrecord: the connection is closed")

// Alert is the description of a TLS alert (RFC 8446 §6).
type Alert uint8

// The alerts that this package sends or handles specially.
const (
	CloseNotify       Alert = 0
	unexpectedMessage Alert = 10
	badRecordMAC      Alert = 20
	recordOverflow    Alert = 22
	illegalParameter  Alert = 47
	userCanceled      Alert = 90
)

// The levels of an alert.
const levelWarning, levelFatal = 1, 2

// Error is a reason for which Open ends a connection.
type Error struct {
	Reason  string // metric label
	Alert   Alert  // the alert to send to the peer; CloseNotify if the peer has sent a fatal alert
	message string
}

// Error implements error.
func (e *Error) Error() string { return "tlsrecord: " + e.message }

// The errors that a peer can cause.
var (
	ErrForged    = &Error{"bad_mac", badRecordMAC, "a record failed authentication"}
	ErrOversized = &Error{"oversized", recordOverflow, "a record exceeds the size limit"}
	ErrMalformed = &Error{"malformed", unexpectedMessage, "a record has an invalid header or unexpected content"}
	ErrKeyUpdate = &Error{"bad_key_update", illegalParameter, "a key update has an invalid value"} // RFC 8446 §4.6.3
	ErrFlood     = &Error{"flood", unexpectedMessage, "too many key updates or records without data"}
	ErrPeerAlert = &Error{"peer_alert", CloseNotify, "the peer sent a fatal alert"}

	ErrRenegotiation = &Error{"renegotiation", unexpectedMessage, "the peer tried to renegotiate a TLS 1.2 connection"}
)

// Errors lists all values of Error.
var Errors = [...]*Error{ErrForged, ErrOversized, ErrMalformed, ErrKeyUpdate, ErrFlood, ErrPeerAlert, ErrRenegotiation}
