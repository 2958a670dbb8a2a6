package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
)

// MaxMemberDataBytes limits the size of a presence member's data, which is copied into every
// member list and presence event.
const MaxMemberDataBytes = 1024

// CompactMemberData validates the member data that a client sent, and returns a copy without
// insignificant white space. If the data is empty or null, the result is empty but not nil.
func CompactMemberData(raw []byte) ([]byte, error) {
	if len(raw) == 0 {
		return []byte{}, nil
	}
	var compact bytes.Buffer
	switch {
	case !utf8.Valid(raw) || json.Compact(&compact, raw) != nil:
		return nil, errors.New("member data must be JSON")
	case compact.Len() > MaxMemberDataBytes:
		return nil, fmt.Errorf("member data is %d bytes long: must be at most %d", compact.Len(), MaxMemberDataBytes)
	case nestsBeyond(raw, MaxDataDepth):
		return nil, fmt.Errorf("member data must not be nested more than %d levels deep", MaxDataDepth)
	case compact.String() == "null":
		return []byte{}, nil
	}
	return bytes.Clone(compact.Bytes()), nil // the buffer is as large as the input
}

// SignedData returns the data of a member if a backend has signed it, and nil otherwise. Other
// products' clients trust member data, so they must receive only this result.
func SignedData(m *clientv1.Member) []byte {
	if m.GetUnsigned() {
		return nil
	}
	return m.GetData()
}

// WithoutMemberDetails returns m without the field that only nodes use. It does not modify m.
func WithoutMemberDetails(m *clientv1.Member) *clientv1.Member {
	if !m.GetUnsigned() {
		return m
	}
	return &clientv1.Member{Session: m.Session, User: m.User, Claims: m.Claims, Data: m.Data}
}

// AllWithoutMemberDetails returns a new slice with the result of WithoutMemberDetails for each member.
func AllWithoutMemberDetails(members []*clientv1.Member) []*clientv1.Member {
	all := make([]*clientv1.Member, len(members))
	for i, m := range members {
		all[i] = WithoutMemberDetails(m)
	}
	return all
}

// jsonSetMember is the body of a "member" command.
type jsonSetMember struct {
	Channel string `json:"channel"`
	payload
}

func (m *jsonSetMember) proto() *clientv1.ClientMessage_Member {
	return &clientv1.ClientMessage_Member{Member: &clientv1.SetMember{Channel: m.Channel, Data: m.bytes()}}
}

func appendSetMember(b []byte, m *clientv1.SetMember) []byte {
	o := object{b: append(b, `"member":{`...)}
	o.writeText("channel", m.Channel)
	o.writeData(m.Data)
	return append(o.b, '}')
}
