package tenants

import (
	"reflect"
	"strings"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestKeepRevoked(t *testing.T) {
	kept, _ := NewAPIKey("acme", "kept")
	leaked, _ := NewAPIKey("acme", "leaked")
	password, _ := NewNATSCredential("shop")
	saved := Settings{
		Pool:    "saved",
		Auth:    Auth{HMACSecret: NewSigningSecret()},
		APIKeys: []APIKey{kept, leaked},
		NATS:    NATS{Credentials: []NATSCredential{password}},
		Pusher:  NewPusherApp(),
	}
	now := Settings{Auth: Auth{HMACSecret: NewSigningSecret()}, APIKeys: []APIKey{kept}, Pusher: NewPusherApp()}.RevokeRemoved(saved)
	recordOf := func(s Settings) []*clusterv1.TenantRecord {
		return []*clusterv1.TenantRecord{{Name: "acme", Document: s.Encode()}}
	}
	want := now
	want.Pool = saved.Pool
	got := FromRecord(KeepRevoked(recordOf(now), recordOf(saved))[0]).Settings
	if len(now.Revoked) != 4 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %s, want %s", got.Encode(), want.Encode())
	}
	leaked.Name, leaked.Hash = "renamed", Secret(strings.ToUpper(leaked.Hash.Reveal()))
	now.APIKeys = []APIKey{leaked}
	if err := (&Tenant{Name: "acme", Settings: now}).Validate(); err == nil || !strings.Contains(err.Error(), "was revoked") {
		t.Errorf("a revoked key under another name: got %v", err)
	}
}

func TestSecretWebhookPath(t *testing.T) {
	const url = "https://slack.example/services/T000/Xq7PzLk2?x=1"
	stored, salt := Settings{Webhooks: []Webhook{{Name: "chat", URL: url}}}, []byte("salt")
	shown := stored.Redact(salt)
	restored, err := shown.Unredact(stored, salt)
	if strings.Contains(shown.Webhooks[0].URL, "Xq7") || err != nil || restored.Webhooks[0].URL != url {
		t.Errorf("got %s, and then %s and %v", shown.Webhooks[0].URL, restored.Webhooks[0].URL, err)
	}
}
