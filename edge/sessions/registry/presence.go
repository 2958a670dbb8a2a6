package registry

import (
	"encoding/json"
	"errors"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// presenceService is where applications ask for the members of a channel, by
// PREFIX.presence.TENANT.CHANNEL.
const presenceService = "presence"

// memberList is the answer to an application.
type memberList struct {
	Members []member `json:"members"` // by session, at most 1000
	Total   int      `json:"total"`
}

// refusal is the answer where there is no list.
type refusal struct {
	Error string `json:"error"`
	Code  uint32 `json:"code"` // as clients get it
}

type member struct {
	Session string `json:"session"`
	User    string `json:"user,omitempty"`
	// Claims are those of auth.public_claims, one JSON object.
	Claims json.RawMessage `json:"claims,omitempty"`
}

func (r *Registry) answerPresence(tenant, channel string, _ []byte, reply func([]byte)) {
	answer := func(a any) {
		if data, err := json.Marshal(a); err == nil {
			reply(data)
		}
	}
	switch rule, number := r.Config().RuleOf(channel); {
	case number == 0:
		answer(refusal{"unknown channel: no rule of channels has it", 404})
	case !rule.Presence:
		answer(refusal{"this channel has no presence: set presence in its rule of channels", 403})
	default:
		r.Presence.Members(tenant, channel, func(members []*clientv1.Member, total int, err error) {
			answer(newMemberList(members, total, err))
		})
	}
}

func newMemberList(members []*clientv1.Member, total int, err error) any {
	var status ports.StatusError
	if errors.As(err, &status) {
		code, message, _ := status.Status()
		return refusal{message, code}
	}
	list := memberList{Members: make([]member, len(members)), Total: total}
	for i, m := range members {
		list.Members[i] = member{m.GetSession(), m.GetUser(), m.GetClaims()}
	}
	return list
}
