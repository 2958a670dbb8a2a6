package main

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"regexp"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"
)

// tenant is the last part of the address that clients connect to: /ws/demo.
const tenant = "demo"

//go:embed page
var page embed.FS

// chat is the application behind the page.
type chat struct {
	hawser string // host:port of a node, as browsers reach it
	secret []byte // signs the tokens of users
	nats   *nats.Conn
}

func main() {
	listen := flag.String("listen", "127.0.0.1:3000", "where the page is served")
	hawser := flag.String("hawser", "127.0.0.1:8080", "where browsers reach hawser")
	natsURL := flag.String("nats", nats.DefaultURL, "where this application reaches hawser")
	secretFile := flag.String("secret", "secret", "the file that auth.hmac_secret_file names")
	flag.Parse()

	secret, err := os.ReadFile(*secretFile)
	if err != nil {
		log.Fatal(err)
	}
	connection, err := nats.Connect(*natsURL)
	if err != nil {
		log.Fatalf("%s: %v: is hawser running?", *natsURL, err)
	}
	c := &chat{hawser: *hawser, secret: bytes.TrimSpace(secret), nats: connection}

	for subject, answer := range map[string]nats.MsgHandler{
		"hw.rpc." + tenant + ".chat.rooms":  c.rooms,
		"hw.rpc." + tenant + ".chat.remind": c.remind,
	} {
		if _, err := connection.QueueSubscribe(subject, "chat", answer); err != nil {
			log.Fatal(err)
		}
	}
	files, err := fs.Sub(page, "page")
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("GET /login", c.login)
	http.Handle("GET /", http.FileServerFS(files))
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("open http://%s/", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}

// simpleID matches the user ids that can be part of a channel name as they are.
var simpleID = regexp.MustCompile(`^[\w-]{1,64}$`)

// privateChannel returns the channel that only one user may read. Channel names allow only
// letters, digits, _, - and dots, so an id such as ann@example.org is hashed.
func privateChannel(user string) string {
	if simpleID.MatchString(user) {
		return "private." + user
	}
	return fmt.Sprintf("private.sha256.%x", sha256.Sum256([]byte(user)))
}

// userID matches the user ids of this example: no spaces and no control characters.
var userID = regexp.MustCompile(`^[^\pC\pZ]+$`)

// login responds with hawser's address, a token and the user's private channel. A real
// application takes the user from its session cookie, not from the query.
func (c *chat) login(w http.ResponseWriter, r *http.Request) {
	user := r.URL.Query().Get("user")
	if len(user) > 255 || !utf8.ValidString(user) || !userID.MatchString(user) {
		http.Error(w, "user: want 1 to 255 bytes of text without spaces", http.StatusBadRequest)
		return
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": user,
		"aud": tenant,
		"exp": time.Now().Add(time.Hour).Unix(),
		"hw":  map[string][]string{"sub": {"room.*", privateChannel(user)}, "pub": {"room.*"}},
	}).SignedString(c.secret)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"hawser": c.hawser, "token": token, "channel": privateChannel(user)}) // the page asks again
}

// rooms answers hw.rpc("chat.rooms").
func (c *chat) rooms(m *nats.Msg) {
	reply(m, []string{"lobby", "support"})
}

// remind answers hw.rpc("chat.remind", {text, seconds}), and publishes the text
// later to a channel that only this user may read.
func (c *chat) remind(m *nats.Msg) {
	user := m.Header.Get("Hw-User") // from the verified token: the page cannot choose it
	var call struct {
		Text    string
		Seconds int
	}
	if err := json.Unmarshal(m.Data, &call); err != nil || user == "" || call.Seconds < 0 || call.Seconds > 3600 {
		refuse(m, 400, "want text, and seconds from 0 to 3600")
		return
	}
	time.AfterFunc(time.Duration(call.Seconds)*time.Second, func() {
		text, _ := json.Marshal(call.Text) // a string always works
		if err := c.nats.Publish("hw.pub."+tenant+"."+privateChannel(user), text); err != nil {
			log.Printf("remind %s: %v", user, err)
		}
	})
	reply(m, "ok")
}

func reply(m *nats.Msg, value any) {
	data, err := json.Marshal(value)
	if err == nil {
		err = m.Respond(data)
	}
	if err != nil {
		log.Printf("%s: %v", m.Subject, err)
	}
}

// refuse makes the page's call reject with a code and a message.
func refuse(m *nats.Msg, code int, message string) {
	answer := nats.NewMsg(m.Reply)
	answer.Header.Set("Nats-Service-Error-Code", fmt.Sprint(code))
	answer.Header.Set("Nats-Service-Error", message)
	if err := m.RespondMsg(answer); err != nil {
		log.Printf("%s: %v", m.Subject, err)
	}
}
