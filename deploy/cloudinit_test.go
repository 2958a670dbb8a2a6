package deploy

import (
	"encoding/base64"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const userDataFile = "cloud-init/user-data.yml"

// userData holds the parts of a cloud-config file that the tests inspect.
type userData struct {
	Users      []any
	WriteFiles []struct {
		Path, Permissions, Encoding, Content string
	} `yaml:"write_files"`
	Runcmd [][]string
}

// variables holds the envsubst values for the first node of a three-node cluster.
var variables = map[string]string{
	"ARCHIVE_URL":      "https://example.org/hawser-linux-amd64.tar.gz",
	"ARCHIVE_SHA256":   strings.Repeat("0", 64),
	"NODE_ID":          "node-1",
	"ADDRESS":          "10.0.0.1",
	"ZONE":             "a",
	"PUBLIC_URL":       "",
	"ORIGINS":          "https://app.example.org",
	"JOIN":             "https://10.0.0.1:8090,https://10.0.0.2:8090,https://10.0.0.3:8090",
	"ROUTES":           "nats://10.0.0.1:6222,nats://10.0.0.2:6222,nats://10.0.0.3:6222",
	"BOOTSTRAP_EXPECT": "3",
	"JOIN_TOKEN":       "",
	"ADMIN_TOKENS":     "ops:admin:" + strings.Repeat("0", 64),
	"HMAC_SECRET":      strings.Repeat("h", 43),
	"RESUME_SECRET":    strings.Repeat("r", 43),
	"NATS_SECRET":      strings.Repeat("n", 43),
	"CA_CRT":           "Y2E=",
	"NODE_CRT":         "Y3J0",
	"NODE_KEY":         "a2V5",
}

var placeholder = regexp.MustCompile(`\$\{?([A-Z][A-Z0-9_]*)\}?`)

// loadUserData fills in the cloud-init template and parses the result.
func loadUserData(t *testing.T) userData {
	t.Helper()
	text := read(t, userDataFile)
	if !strings.HasPrefix(text, "#cloud-config\n") {
		t.Error("want #cloud-config as the first line, or cloud-init ignores the file")
	}
	head, _, _ := strings.Cut(text, "package_update")
	text = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		name := placeholder.FindStringSubmatch(found)[1]
		value, known := variables[name]
		if !known || !strings.Contains(head, name) {
			t.Errorf("%s: want it explained in the head of the file, and in this test", found)
		}
		return value
	})
	var u userData
	if err := yaml.Unmarshal([]byte(text), &u); err != nil {
		t.Fatal(err)
	}
	return u
}

// TestUserDataStartsANode verifies that the files written to the VM form a valid configuration.
func TestUserDataStartsANode(t *testing.T) {
	u := loadUserData(t)
	written := map[string]string{}
	for _, f := range u.WriteFiles {
		text := f.Content
		if f.Encoding == "b64" {
			decoded, err := base64.StdEncoding.DecodeString(text)
			if err != nil {
				t.Errorf("%s: %v", f.Path, err)
			}
			text = string(decoded)
		}
		if strings.HasSuffix(f.Path, ".secret") || strings.HasSuffix(f.Path, ".key") ||
			strings.HasSuffix(f.Path, ".env") {
			if f.Permissions != "0640" {
				t.Errorf("%s has permissions %s: it holds a secret", f.Path, f.Permissions)
			}
		}
		written[f.Path] = text
	}
	config := read(t, clusterFile)
	for _, needed := range regexp.MustCompile(`(?m)^[^#\n]*?(/etc/hawser/\S+)`).FindAllStringSubmatch(config, -1) {
		if written[needed[1]] == "" {
			t.Errorf("%s wants %s, which nobody writes", clusterFile, needed[1])
		}
	}
	environ := strings.Split(strings.TrimSpace(written["/etc/hawser/node.env"]), "\n")
	cfg, err := loadCluster(t, config, environ)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Node.ID != "node-1" || cfg.Cluster.Advertise != "10.0.0.1:8070" || len(cfg.NATS.Routes) != 3 ||
		len(cfg.Admin.Tokens) != 1 {
		t.Errorf("got %+v", cfg)
	}
}
