package config

import (
	"crypto/sha256"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	appapi "hawser/edge/backend/api"
	"hawser/edge/protocols/pusher/pushernode"
	"hawser/proto/support/channelrule"
)

const (
	digestSecret  = "a secret that all nodes of this test know"
	webhookSecret = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5"
)

func TestEveryKeyHasOneScope(t *testing.T) {
	listed := map[string]int{}
	for section, byScope := range scopes {
		for _, names := range byScope {
			if names == "" {
				listed[section]++
			}
			for _, name := range strings.Fields(names) {
				listed[section+"."+name]++
			}
		}
	}
	for _, k := range Keys(Default()) {
		if k.file {
			continue
		}
		if _, tagged := taggedScopes[k.scopeTag]; tagged {
			listed[k.Path]++
		}
		if listed[k.Path] != 1 {
			t.Errorf("%s is listed %d times in scopes, want once; decide whether it must be equal on all nodes", k.Path, listed[k.Path])
		}
		delete(listed, k.Path)
		if k.IsClusterWide() && (IsMachineKey(k.Path) || IsJoinKey(k.Path)) {
			t.Errorf("%s describes one machine, but is cluster-wide", k.Path)
		}
		holdsSecret := k.Type == typeSecret || k.Type == typeRules && slices.ContainsFunc(itemKeys(k), func(k Key) bool { return k.Type == typeSecret })
		if holdsSecret && k.scope() == clusterWide {
			t.Errorf("%s holds a secret, but is not confidential", k.Path)
		}
	}
	for path := range listed {
		t.Errorf("scopes lists the unknown key %s", path)
	}
}

// TestEveryFileIsReadForDigests fails if a cluster-wide key is added whose path, instead of the
// file's contents, would be digested.
func TestEveryFileIsReadForDigests(t *testing.T) {
	var got []string
	for _, k := range Keys(Default()) {
		if k.file || !k.IsClusterWide() {
			continue
		}
		keys := []Key{k}
		if k.Type == typeRules {
			keys = itemKeys(k)
		}
		for _, k := range keys {
			if k.Type == typePath || k.name() == "file" {
				got = append(got, k.Path)
			}
		}
	}
	want := []string{"applications.keys_file", "webhooks[].secrets_file", "routes[].descriptor_file", "routes[].token_file", "filters[].file", "filters[].settings_file",
		"pusher.apps[].secret_file", "centrifugo.token_public_key_file"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v; read each new file in Config.effective", got, want)
	}
}

// differingKeys returns the sorted keys whose digests differ.
func differingKeys(a, b Config) (keys []string) {
	ours, _ := a.Digests()
	theirs, _ := b.Digests()
	for _, k := range Keys(a) {
		if ours[k.Path] != theirs[k.Path] {
			keys = append(keys, k.Path)
		}
	}
	slices.Sort(keys)
	return keys
}

func TestOnlyClusterWideKeysChangeDigests(t *testing.T) {
	base := Default()
	base.Auth.ResumeSecret = digestSecret
	for _, k := range Keys(base) {
		if k.file || k.Section() == "applications" && k.IsClusterWide() { // API keys must be valid; see TestDigestsUseContents
			continue
		}
		changed := base
		switch field := reflect.ValueOf(&changed).Elem().FieldByIndex(k.index); field.Kind() {
		case reflect.String:
			field.SetString(field.String() + "x")
		case reflect.Bool:
			field.SetBool(!field.Bool())
		case reflect.Slice:
			field.Set(reflect.Append(field, reflect.Zero(field.Type().Elem())))
		default:
			field.SetInt(field.Int() + 1)
		}
		var want []string
		if k.IsClusterWide() {
			want = []string{k.Path}
		}
		if got := differingKeys(base, changed); !slices.Equal(got, want) {
			t.Errorf("a change of %s: got different digests for %v, want %v", k.Path, got, want)
		}
	}
}

func TestDigestsUseContents(t *testing.T) {
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	apiKey := func(name string) string {
		return appapi.Key{Name: name, Tenant: appapi.AnyTenant, Scopes: appapi.Scopes, Hash: sha256.Sum256([]byte(name))}.String()
	}
	publicKey := func(body string) string {
		return write("-----BEGIN PUBLIC KEY-----\n" + body + "\n-----END PUBLIC KEY-----\n")
	}

	inline := Default()
	inline.Auth.ResumeSecret = digestSecret
	inFiles := inline

	inline.Edge.Origins = []string{"https://a.example", "https://b.example"}
	inline.Auth.PublicKeys, inline.Centrifugo.TokenPublicKeyFile = []string{"k=" + publicKey("AAAABBBB")}, publicKey("CCCCDDDD")
	inline.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, Class: History}}
	inline.Applications.Keys = []string{apiKey("a"), apiKey("b")}
	inline.Webhooks = []Webhook{{Name: "a", Secrets: []Secret{webhookSecret}}, {Name: "b"}}
	inline.Routes = []Route{{RPC: "shop.*", DescriptorFile: write("schema")}}
	inline.Filters = []Filter{{Name: "f", File: write("module"), Settings: "strict"}}
	inline.Pusher.Apps = []pushernode.App{{ID: "shop", Secret: "app secret"}}

	inFiles.Edge.Origins = []string{"https://b.example", "https://a.example"}
	inFiles.Auth.PublicKeys, inFiles.Centrifugo.TokenPublicKeyFile = []string{"k=" + publicKey("AAAA\r\nBBBB")}, publicKey("CCCC\nDDDD")
	inFiles.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, Publish: Refuse, Class: History, HistoryAge: ruleDefaults.HistoryAge}}
	inFiles.Applications.Keys, inFiles.Applications.KeysFile = []string{apiKey("b")}, write("# a comment\n"+apiKey("a")+"\n")
	inFiles.Webhooks = []Webhook{{Name: "b"}, {Name: "a", SecretsFile: write("\n" + webhookSecret + "\n")}}
	inFiles.Routes = []Route{{RPC: "shop.*", DescriptorFile: write("schema")}}
	inFiles.Filters = []Filter{{Name: "f", File: write("module"), SettingsFile: write("strict\n")}}
	inFiles.Pusher.Apps = []pushernode.App{{ID: "shop", Tenant: "shop", SecretFile: write("app secret\n")}}
	inFiles.Node.DataDir = t.TempDir()
	if got := differingKeys(inline, inFiles.Resolve()); got != nil {
		t.Errorf("equivalent configurations differ in %v", got)
	}

	for _, c := range []struct{ key, path, text string }{
		{"auth.public_keys", strings.TrimPrefix(inFiles.Auth.PublicKeys[0], "k="), "another key"},
		{"centrifugo.token_public_key_file", inFiles.Centrifugo.TokenPublicKeyFile, "another key"},
		{"applications.keys", inFiles.Applications.KeysFile, apiKey("c")},
		{"webhooks", inFiles.Webhooks[1].SecretsFile, strings.Replace(webhookSecret, "MDEy", "MDEz", 1)},
		{"routes", inFiles.Routes[0].DescriptorFile, "another schema"},
		{"filters", inFiles.Filters[0].File, "another module"},
		{"filters", inFiles.Filters[0].SettingsFile, "lenient"},
		{"pusher.apps", inFiles.Pusher.Apps[0].SecretFile, "another secret"},
	} {
		before, _ := inFiles.Digests()
		if err := os.WriteFile(c.path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if after, _ := inFiles.Digests(); after[c.key] == before[c.key] {
			t.Errorf("the digest of %s did not change when its file was changed to %q", c.key, c.text)
		}
	}
}

func TestDigestsDoNotConfirmGuesses(t *testing.T) {
	digestOf := func(resume, hmac, token Secret) uint64 {
		c := Default()
		c.Auth.ResumeSecret, c.Auth.HMACSecret, c.Hooks.Token = resume, hmac, token
		digests, _ := c.Digests()
		return digests["hooks.token"]
	}
	if digestOf(digestSecret, "", "weak") == digestOf(digestSecret+"2", "", "weak") {
		t.Error("the digest does not depend on auth.resume_secret")
	}
	if digestOf("", digestSecret, "weak") == digestOf("", digestSecret+"2", "weak") {
		t.Error("without auth.resume_secret, the digest does not depend on auth.hmac_secret")
	}
	if digestOf("", "", "weak") != digestOf("", "", "other") || digestOf("", "", "weak") == digestOf("", "", "") {
		t.Error("without a key, the digest must show whether the secret is set, and nothing else")
	}
}

// TestDigestsAreStable pins the format, because nodes of different releases compare their digests.
// A new key with a default must not change the result.
func TestDigestsAreStable(t *testing.T) {
	c := Default()
	c.Auth.ResumeSecret, c.Auth.Leeway = digestSecret, time.Minute
	c.Channels = []ChannelRule{{Pattern: "a.>", Subscribe: ByToken, Class: History, HistoryMessages: 5}, {Pattern: ">", Subscribe: Allow, Class: State}}
	c.Paths = []PathRule{{Path: "kiosk"}}
	c.Webhooks, c.Routes, c.Filters = []Webhook{{Name: "w"}}, []Route{{RPC: "r"}}, []Filter{{Name: "f"}}
	c.Pusher.Apps = []pushernode.App{{ID: "p"}}
	want := map[string]uint64{
		"auth.leeway":        0x763931095a627a6e,
		"auth.resume_secret": 0x43cf3ccf9f0244fa,
		"channels":           0xcb745770bda1da93,
		"filters":            0x3f1c28dba0437456,
		"paths":              0x2da9dfc8b411e84c,
		"pusher.apps":        0x65b336ca34fcc56d,
		"routes":             0x7260cd529ebf806,
		"webhooks":           0x90d8508aa628949e,
	}
	if got, _ := c.Digests(); !maps.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

// TestDigestsOfStateAges pins the digests that release 0.7.0 computes for the same rules.
func TestDigestsOfStateAges(t *testing.T) {
	withAge := func(age time.Duration) Config {
		c := Default()
		c.Auth.ResumeSecret = digestSecret
		c.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, Class: State, StateAge: age}}
		return c
	}
	const month = 720 * time.Hour
	for age, want := range map[time.Duration]uint64{
		0:                   0xa5a496ffb83a26ae,
		month:               0xa5a496ffb83a26ae,
		channelrule.Forever: 0xca4f8c631b52a285,
	} {
		if got, _ := withAge(age).Digests(); got["channels"] != want {
			t.Errorf("state_age %v: got %#x, want %#x", age, got["channels"], want)
		}
	}
	unset := withAge(0).StateAgesDigest()
	if unset != withAge(channelrule.Forever).StateAgesDigest() || unset == withAge(month).StateAgesDigest() {
		t.Error("the digest of the ages must treat a missing age as forever, and not as 720h")
	}
}
