package names

import (
	"strings"
	"testing"
)

func TestSecretPaths(t *testing.T) {
	for _, c := range []struct {
		url, shown string
		isSecret   bool
	}{
		{"https://app.example", "https://app.example", false},
		{"https://app.example/?key=1", "https://app.example/", false},
		{"https://ann:password@app.example:8443/api/v2/hawser-events",
			"https://ann:xxxxx@app.example:8443/xxxxx", false},
		{"https://hooks.slack.example/services/T000/B000/Xq7PzLk2", "https://hooks.slack.example/xxxxx", true},
		{"https://zapier.example/hooks/catch/123456/abc1de/", "https://zapier.example/xxxxx", true},
		{"https://app.example/hook/qwertzuiopasdfghjklyxcv", "https://app.example/xxxxx", true},
	} {
		url, _, _ := strings.Cut(c.url, "?")
		_, path := CutPath(url)
		if shown, isSecret := RedactPath(c.url), MayBeSecretPath(path); shown != c.shown || isSecret != c.isSecret {
			t.Errorf("%s: got %s and %v, want %s and %v", c.url, shown, isSecret, c.shown, c.isSecret)
		}
	}
}
