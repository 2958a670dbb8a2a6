package raw

import (
	"testing"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

func TestWithdrawnSubscriptionCloses(t *testing.T) {
	for message, want := range map[string]cause.Code{
		"the application has ended the subscription": 0,
		"the channel's rule has changed":             cause.MissedPublications,
	} {
		ended := &clientv1.Unsubscribed{Error: &clientv1.Error{Code: status.Forbidden, Message: message}}
		var out ports.Translation
		new(link).ToClient(ports.Reply{Message: &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: ended}}}, &out)
		if out.Close != want {
			t.Errorf("%s: the close code is %d, want %d", message, out.Close, want)
		}
	}
}
