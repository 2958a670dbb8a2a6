package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
)

// This file encodes connection limits and public claims. Both were added in protocol
// version 1.2.

type jsonLimits struct {
	MessageBytes      uint64 `json:"message_bytes"`
	Channels          uint32 `json:"channels"`
	CommandsPerSecond uint32 `json:"commands_per_second"`
	CommandBurst      uint32 `json:"command_burst"`
	NumberedUpdates   bool   `json:"numbered_updates"`
}

func (l *jsonLimits) proto() *clientv1.Limits {
	if l == nil {
		return nil
	}
	return &clientv1.Limits{MessageBytes: l.MessageBytes, Channels: l.Channels,
		CommandsPerSecond: l.CommandsPerSecond, CommandBurst: l.CommandBurst, NumberedUpdates: l.NumberedUpdates}
}

type jsonSender struct {
	User    string     `json:"user"`
	Claims  jsonClaims `json:"claims"`
	Session string     `json:"session"`
	payload
}

func (s *jsonSender) proto() *clientv1.Sender {
	if s == nil {
		return nil
	}
	return &clientv1.Sender{User: s.User, Claims: s.Claims, Session: s.Session, Data: s.bytes()}
}

// jsonClaims holds a raw JSON object. Any other JSON value is decoded as an empty slice, so
// later code does not need to validate the claims.
type jsonClaims []byte

// UnmarshalJSON stores a copy of raw, because the decoder reuses its buffer.
func (c *jsonClaims) UnmarshalJSON(raw []byte) error {
	*c = nil
	if len(raw) > 0 && raw[0] == '{' {
		*c = bytes.Clone(raw)
	}
	return nil
}

func (o *object) writeLimits(name string, l *clientv1.Limits) {
	if l == nil {
		return
	}
	o.writeName(name)
	in := object{b: append(o.b, '{')}
	in.writeNumber("message_bytes", l.MessageBytes)
	in.writeNumber("channels", uint64(l.Channels))
	in.writeNumber("commands_per_second", uint64(l.CommandsPerSecond))
	in.writeNumber("command_burst", uint64(l.CommandBurst))
	in.writeFlag("numbered_updates", l.NumberedUpdates)
	o.b = append(in.b, '}')
}

func (o *object) writeSender(name string, s *clientv1.Sender) {
	if s == nil {
		return
	}
	o.writeName(name)
	in := object{b: append(o.b, '{')}
	in.writeText("user", s.User)
	in.writeClaims("claims", s.Claims)
	in.writeText("session", s.Session) // nodes clear the session and the data for hawser's own protocols
	in.writeData(s.Data)
	o.b = append(in.b, '}')
}

// writeClaims writes the given claims unchanged if they form a JSON object, and omits them
// otherwise. This check prevents one user's invalid claims from corrupting the whole frame.
func (o *object) writeClaims(name string, raw []byte) {
	if IsObject(raw) {
		o.writeName(name)
		o.b = append(o.b, raw...)
	}
}

// MaxClaimsBytes limits the size of a user's public claims, which are copied into every
// publication and presence entry.
const MaxClaimsBytes = 1024

// CheckClaims returns an error unless its argument can be used as the claims of a Sender or
// Member. Empty claims are valid.
func CheckClaims(raw []byte) error {
	switch {
	case len(raw) > MaxClaimsBytes:
		return fmt.Errorf("claims are %d bytes long: must be at most %d", len(raw), MaxClaimsBytes)
	case len(raw) > 0 && !IsObject(raw):
		return errors.New("claims must be a JSON object")
	}
	return nil
}

// IsObject reports whether raw is a single JSON object in valid UTF-8. The object must have
// no surrounding white space and must not be nested deeper than MaxDataDepth.
func IsObject(raw []byte) bool {
	return len(raw) > 1 && raw[0] == '{' && raw[len(raw)-1] == '}' && utf8.Valid(raw) && json.Valid(raw) && !nestsBeyond(raw, MaxDataDepth)
}
