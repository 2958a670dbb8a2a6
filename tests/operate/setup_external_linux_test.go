//go:build slow

package operate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"hawser/cluster/fabric/natstest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// externalSecret is the password or the token of the external servers.
const externalSecret = "hush-9qo8uLOickgx2ZMRZoMy"

// TestInitWithExternalNATS runs the manual's command against three servers with the supplied nats.conf.
func TestInitWithExternalNATS(t *testing.T) {
	servers := harness.StartConfiguredNATS(t)
	n1 := newSetupMachine(t, "n1")
	output, err := n1.runManualStep(filepath.Dir(servers.Dir), harness.Example(t, "operate/nats.md", "cluster init",
		"tls://10.0.1.1:4222,tls://10.0.1.2:4222,tls://10.0.1.3:4222", servers.URL(), "nats.secret", "nats-pki/secret"))
	if err != nil {
		t.Fatalf("%v:\n%s", err, output)
	}
	password := strings.TrimSpace(harness.MustRead(t, filepath.Join(servers.Dir, "secret")))
	if err := os.Remove(filepath.Join(servers.Dir, "secret")); err != nil {
		t.Fatal(err)
	}
	growExternalCluster(t, n1, output, password, newSetupMachine(t, "n2"), newSetupMachine(t, "n3"))
	var report string
	if !testkit.PollFor(harness.DrainTime, func() bool {
		report, _, _ = harness.Run(t, []string{"HAWSER_CONFIG=" + n1.path("hawser.yml")}, "doctor")
		return strings.HasPrefix(report, "no problems found") && strings.Contains(report, "failure tolerance: 1 node")
	}) {
		t.Errorf("hawser doctor: %s", report)
	}

	// The stream of the rule "answer:*" is retired, but has never been used.
	n1.callAPI(n1.read("secrets/api.key"), "publish", setupPublication)
	applyRules := func(old, next string) (doctor string) {
		if err := os.WriteFile(n1.path("hawser.yml"),
			[]byte(harness.Substitute(t, n1.read("hawser.yml"), old, next)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n1.run("config", "apply", n1.path("hawser.yml"))
		testkit.Eventually(t, "the stream is retired", func() bool {
			return strings.Contains(n1.run("channel", "retired", "ls"), " "+strings.Trim(old, `"`)+" ")
		})
		doctor, _, _ = harness.Run(t, []string{"HAWSER_CONFIG=" + n1.path("hawser.yml")}, "doctor")
		return doctor
	}
	if doctor := applyRules(`"answer:*"`, `"reply:*"`); strings.Contains(doctor, "retired") {
		t.Errorf("hawser doctor advises about an empty stream: %s", doctor)
	}
	applyRules(`">"`, `"news.>"`)
	testkit.Eventually(t, "hawser doctor advises about the retired stream that has data", func() bool {
		report, _, _ = harness.Run(t, []string{"HAWSER_CONFIG=" + n1.path("hawser.yml")}, "doctor")
		return strings.Contains(report, "retired streams of earlier channel rules (1)")
	})
}

// growExternalCluster starts the first node, and joins the others without further flags. A publication must
// reach the last node, and the secret may appear only below secrets/.
func growExternalCluster(t *testing.T, first *setupMachine, output, secret string, others ...*setupMachine) {
	t.Helper()
	in := parseJoinLine(t, output)
	first.serve()
	for _, m := range others {
		stdout, stderr, code := m.setUp(t, "join", in.URL, in.Token.String())
		if output += stdout + stderr; code != 0 {
			t.Fatalf("join: exit code %d: %s", code, stderr)
		}
		m.serve()
	}
	key := first.read("secrets/api.key")
	first.callAPI(key, "publish", setupPublication)
	if history := others[len(others)-1].callAPI(key, "history", setupHistory); !strings.Contains(history, "before the") {
		t.Errorf("the history is %s", history)
	}
	for _, m := range append(others, first) {
		if text := output + m.read("hawser.yml") + m.read("node.env") + m.log(); strings.Contains(text, secret) {
			t.Errorf("the secret is in the output, or in the configuration or the log of %s:\n%s", m.name, text)
		}
	}
}

// externalSite holds the files for external servers with each way to log in.
type externalSite struct {
	t   *testing.T
	dir string
}

func newExternalSite(t *testing.T) externalSite {
	s := externalSite{t, t.TempDir()}
	harness.MustRun(t, "cert", "ca", s.dir)
	harness.MustRun(t, "cert", "node", s.dir, "server", "--host", testkit.Host(t))
	harness.MustRun(t, "cert", "client", s.dir, "client")
	s.write("secret", externalSecret+"\n")
	s.write("empty", "")
	return s
}

func (s externalSite) write(name, text string) {
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

func (s externalSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// start runs a server with JetStream, and returns its address.
func (s externalSite) start(change func(*server.Options)) string {
	return natstest.RunServer(s.t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.JetStreamMaxStore = true, s.t.TempDir(), 100<<30
		change(o)
	}).Addr().String()
}

func withPassword(o *server.Options) { o.Username, o.Password = "ann", externalSecret }
func withToken(o *server.Options)    { o.Authorization = externalSecret }

func (s externalSite) withClientCertificates(o *server.Options) {
	stem := filepath.Join(s.dir, "server")
	config, err := server.GenTLSConfig(&server.TLSConfigOpts{
		CertFile: stem + ".crt", KeyFile: stem + ".key", CaFile: filepath.Join(s.dir, "ca.crt"), Verify: true,
	})
	s.check(err)
	o.TLSConfig, o.TLSVerify, o.TLSTimeout = config, true, testkit.Patience.Seconds()
}

// withOperator makes the server use JWTs, and writes user.creds.
func (s externalSite) withOperator(o *server.Options) {
	create := func(prefix nkeys.PrefixByte) (nkeys.KeyPair, string) {
		pair, err := nkeys.CreatePair(prefix)
		s.check(err)
		public, err := pair.PublicKey()
		s.check(err)
		return pair, public
	}
	sign := func(claims jwt.Claims, issuer nkeys.KeyPair) string {
		text, err := claims.Encode(issuer)
		s.check(err)
		return text
	}
	operator, operatorID := create(nkeys.PrefixByteOperator)
	account, accountID := create(nkeys.PrefixByteAccount)
	_, systemID := create(nkeys.PrefixByteAccount)
	user, userID := create(nkeys.PrefixByteUser)
	claims, accounts := jwt.NewAccountClaims(accountID), new(server.MemAccResolver)
	claims.Limits.DiskStorage, claims.Limits.MemoryStorage = jwt.NoLimit, jwt.NoLimit
	s.check(errors.Join(accounts.Store(accountID, sign(claims, operator)),
		accounts.Store(systemID, sign(jwt.NewAccountClaims(systemID), operator))))
	o.TrustedKeys, o.AccountResolver, o.SystemAccount = []string{operatorID}, accounts, systemID

	seed, err := user.Seed()
	s.check(err)
	credentials, err := jwt.FormatUserConfig(sign(jwt.NewUserClaims(userID), account), seed)
	s.check(err)
	s.write("user.creds", string(credentials))
}

// flags converts keys of the section nats to flags. DIR stands for the site's directory.
func (s externalSite) flags(settings string) (all []string) {
	for setting := range strings.FieldsSeq(settings) {
		all = append(all, "--set=nats."+strings.Replace(setting, "DIR", s.dir, 1))
	}
	return all
}

func TestInitWithEachNATSLogin(t *testing.T) {
	for _, name := range []string{"token", "password in the URL", "JWT", "client certificate"} {
		t.Run(name, func(t *testing.T) {
			s, secret, settings := newExternalSite(t), externalSecret, ""
			switch name {
			case "token":
				settings = "token_file=DIR/secret url=nats://" + s.start(withToken)
			case "password in the URL":
				settings = "url=nats://ann:" + externalSecret + "@" + s.start(withPassword)
			case "JWT":
				settings, secret = "credentials_file=DIR/user.creds url=nats://"+s.start(s.withOperator), "NKEY SEED"
			case "client certificate":
				settings, secret = "tls_ca_file=DIR/ca.crt tls_cert_file=DIR/client.crt tls_key_file=DIR/client.key "+
					"url=tls://"+s.start(s.withClientCertificates), "PRIVATE KEY"
			}
			first := newSetupMachine(t, "n1")
			stdout, stderr, code := first.setUp(t, "init", s.flags(settings)...)
			if code != 0 {
				t.Fatalf("init: exit code %d: %s", code, stderr)
			}
			s.check(os.RemoveAll(s.dir)) // the other machine does not have these files
			growExternalCluster(t, first, stdout+stderr, secret, newSetupMachine(t, "n2"))
		})
	}
}

func TestInitExplainsNATSMistakes(t *testing.T) {
	s := newExternalSite(t)
	password, secure := s.start(withPassword), s.start(s.withClientCertificates)
	operator := s.start(s.withOperator)
	plain := s.start(func(o *server.Options) { o.JetStream = false })
	restricted := s.start(func(o *server.Options) {
		o.Users = []*server.User{{Username: "ann", Password: externalSecret,
			Permissions: &server.Permissions{Publish: &server.SubjectPermission{Allow: []string{"hw.>"}}}}}
	})
	for settings, want := range map[string]string{
		"url=nats://" + password:                                    "check that the credentials",
		"url=nats://ann:hush-wrong@" + password:                     "check that the credentials",
		"url=nats://ann:hush@" + password + " token=hush":           "nats.token cannot be combined with credentials in",
		"url=nats://ann:hush@a.invalid,nats://bob:hush@b.invalid":   "the servers have different credentials",
		"url=nats://" + password + " password=hush":                 "requires nats.user",
		"url=nats://" + password + " user=ann password_file=absent": "nats.password_file: open absent",
		"url=nats://" + password + " token_file=DIR/empty":          s.dir + "/empty is empty",
		"url=nats://" + password + " user=ann token=hush":           "choose one authentication method",
		"url=nats://" + password + " tls=required":                  "use tls:// in nats.url",
		"url=ann:hush@" + password:                                  "must be a comma-separated list of nats://",
		"url=tls://" + password:                                     "does not offer TLS",
		"url=tls://" + secure:                                       "set nats.tls_ca_file",
		"url=tls://" + secure + " tls_ca_file=DIR/ca.crt":           "requires a client certificate",
		"url=tls://" + secure + " tls_ca_file=DIR/secret":           "nats.tls_ca_file: " + s.dir + "/secret",
		"url=nats://" + operator + " credentials_file=DIR/secret":   "no nkey seed found",
		"url=nats://" + plain:                                       "need JetStream",
		"url=nats://ann:" + externalSecret + "@" + restricted:       "give the user the permissions",
		"url=nats://" + testkit.RefusingAddress(t):                  "the connection was refused",
		"credentials_file=DIR/user.creds":                           "requires nats.url",
	} {
		m, flags := newSetupMachine(t, "n1"), s.flags(settings)
		if strings.Contains(want, "refused") {
			flags = append(flags, "--timeout=1s")
		}
		_, stderr, code := m.setUp(t, "init", flags...)
		saysTooMuch := strings.Contains(stderr, m.dir) || strings.Contains(stderr, "hush")
		if code == 0 || !strings.Contains(stderr, want) || saysTooMuch {
			t.Errorf("%s: got exit code %d and %q, want %q without a secret or a removed file",
				settings, code, stderr, want)
		}
		m.wantNoFiles(t)
	}
}
