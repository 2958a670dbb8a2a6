package acme

import (
	"crypto/x509"
	"slices"
	"testing"
	"time"
)

func TestNameInUseIsOmittedOnlyBeforeExpiry(t *testing.T) {
	now, names := time.Now(), []string{"new.example.test", "old.example.test", "ws.example.test"}
	s := state{Orders: orders{Rejected: names[:2]}}
	for left, want := range map[time.Duration][]string{
		20 * day:   names[1:],
		time.Hour:  names[2:],
		-time.Hour: names[2:],
	} {
		served := &x509.Certificate{DNSNames: names[1:], NotBefore: now.Add(left - 90*day), NotAfter: now.Add(left)}
		if got := s.namesToOrder("", names, served, now); !slices.Equal(got, want) {
			t.Errorf("%v before the expiry: got %q, want %q", left, got, want)
		}
	}
}
