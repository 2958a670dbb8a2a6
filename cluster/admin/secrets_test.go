package admin

import "testing"

// TestAuditHidesSecrets verifies that tokens that callers put in the query string are
// masked in the audit log.
func TestAuditHidesSecrets(t *testing.T) {
	for query, want := range map[string]string{
		"token=abc":                         "token=xxxxx",
		"dry_run=1&access_token=a%20b&wait": "dry_run=1&access_token=xxxxx&wait",
		"Api-Key=abc&node=n1":               "Api-Key=xxxxx&node=n1",
		"dry_run=1":                         "dry_run=1",
		"":                                  "",
	} {
		if got := hideSecrets(query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
