package registry

import (
	"encoding/json"
	"errors"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// presenceService is the NATS service that returns a channel's members to backends. Its
// subject is PREFIX.presence.TENANT.CHANNEL.
const presenceService = "presence"

// memberList is the successful response of the presence service.
type memberList struct {
	Members []member `json:"members"` // at most 1000 members, sorted by session ID
	Total   int      `json:"total"`
	Users   int      `json:"users"` // number of distinct users; each anonymous session counts as one
}

// presenceError is the error response of the presence service.
type presenceError struct {
	Error string `json:"error"`
	Code  uint32 `json:"code"` // the same code that a client would receive
}

type member struct {
	Session string `json:"session"`
	User    string `json:"user,omitempty"`
	// Claims is a JSON object with the token claims that are listed in the
	// auth.public_claims setting.
	Claims json.RawMessage `json:"claims,omitempty"`
	Data   json.RawMessage `json:"data,omitempty"` // the member data that the client has set
}

func (r *Registry) handlePresence(tenant, channel string, _ []byte, reply func([]byte)) {
	answer := func(a any) {
		if data, err := json.Marshal(a); err == nil {
			reply(data)
		}
	}
	switch rule, known := r.Rule(tenant, channel); {
	case !known:
		answer(presenceError{"unknown channel: no channel rule matches it", 404})
	case !rule.Presence:
		answer(presenceError{"presence is not enabled for this channel; set presence in its channel rule", 403})
	default:
		r.Presence.Members(tenant, channel, func(members []*clientv1.Member, total, users int, err error) {
			answer(newMemberList(members, total, users, err))
		})
	}
}

func newMemberList(members []*clientv1.Member, total, users int, err error) any {
	var status ports.StatusError
	if errors.As(err, &status) {
		code, message, _ := status.Status()
		return presenceError{message, code}
	}
	list := memberList{Members: make([]member, len(members)), Total: total, Users: users}
	for i, m := range members {
		list.Members[i] = member{m.GetSession(), m.GetUser(), m.GetClaims(), m.GetData()}
	}
	return list
}
