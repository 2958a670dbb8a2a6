package bench

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// members is a JSON object.
type members = map[string]any

// An apiCall is a request to hawser's API and its equivalent in Centrifugo's.
type apiCall struct {
	method  string
	request members
	want    string // text that hawser's JSON response must contain

	peerMethod  string  // empty if Centrifugo has no equivalent
	peerRequest members // nil if it equals request
}

// A methodRow is one line of the benchmark. The rows use the clients of methodServers.openFixture.
type methodRow struct {
	input string
	apiCall
	setUp      []apiCall // made once
	before     []apiCall // made before each call
	deliveries int       // the number of event streams that receive the call's publication
	closes     int       // the number of event streams that are opened before each call, and that it closes
}

// methodRows returns the table. It must contain every method of the API.
func methodRows() (rows []methodRow) {
	small, large := structuredData(100), structuredData(100_000)
	publish := func(channel string, data members) apiCall {
		return apiCall{method: "publish", request: members{"channel": channel, "data": data}, peerMethod: "publish"}
	}
	batch := func(n int, channel string) apiCall {
		commands := slices.Repeat([]members{{"publish": publish(channel, small).request}}, n)
		return apiCall{method: "batch", request: members{"commands": commands}, want: `"failed":0`, peerMethod: "batch"}
	}
	update := func(channel string, n int) apiCall {
		var ops []members
		for _, key := range numbered("key", n) {
			ops = append(ops, members{"op": "set", "key": key, "data": small})
		}
		return apiCall{method: "update", request: members{"channel": channel, "ops": ops}}
	}
	block := func(user string) apiCall {
		return apiCall{method: "block", request: members{"user": user, "for_ms": time.Hour.Milliseconds()}}
	}
	unblock := func(user string) apiCall { return apiCall{method: "unblock", request: members{"user": user}} }
	send := func(user string, data members) apiCall {
		return apiCall{method: "send", request: members{"user": user, "data": data},
			want: fmt.Sprintf(`"delivered":%v`, user != "offline")}
	}
	announcement := func(size int) apiCall {
		data := structuredData(size)
		data[deliveryMark] = true
		return publish(feedChannel, data)
	}
	rows = []methodRow{
		{input: "100 B", apiCall: publish("plain", small)},
		{input: "100 KB", apiCall: publish("plain", large)},
		{input: "100 B with history", apiCall: publish("long:other", small)},
		{input: "100 B to 100 event streams", apiCall: announcement(100), deliveries: feedStreams},
		{input: "20 KB to 100 event streams", apiCall: announcement(20_000), deliveries: feedStreams},
		{input: "100 B to an offline user", apiCall: send("offline", small)},
		{input: "100 B", apiCall: send("has1", small)},
		{input: "100 KB", apiCall: send("has1", large)},
	}
	add := func(row methodRow, format string, n int) {
		row.input = fmt.Sprintf(format, n)
		rows = append(rows, row)
	}
	for _, n := range []int{10, 1000} {
		count := strconv.Itoa(n)
		add(methodRow{apiCall: apiCall{
			method: "broadcast", request: members{"channels": numbered("plain.", n), "data": small}, want: `"failed":0`,
			peerMethod: "broadcast",
		}}, "%d channels", n)
		add(methodRow{apiCall: batch(n, "plain")}, "%d publications", n)
		add(methodRow{setUp: []apiCall{batch(1000, "long:log")}, apiCall: apiCall{
			method: "history", request: members{"channel": "long:log", "limit": n}, want: `"title"`,
			peerMethod: "history",
		}}, "oldest %d", n)
		add(methodRow{apiCall: apiCall{ // reads the publications of the previous row
			method: "history", request: members{"channel": "long:log", "limit": n, "newest": true}, want: `"title"`,
			peerMethod: "history", peerRequest: members{"channel": "long:log", "limit": n, "reverse": true},
		}}, "newest %d", n)
		purged := map[int]string{10: "short:purged", 1000: "long:purged"}[n]
		add(methodRow{before: []apiCall{batch(n, purged)}, apiCall: apiCall{
			method: "purge", request: members{"channel": purged}, peerMethod: "history_remove",
		}}, "%d publications", n)
		add(methodRow{apiCall: update("state:written"+count, n)}, "%d keys", n)
		add(methodRow{setUp: []apiCall{update("state:read"+count, n)}, apiCall: apiCall{
			method: "state", request: members{"channel": "state:read" + count}, want: fmt.Sprintf(`"key%d"`, n-1),
		}}, "%d keys", n)
		room := members{"channel": "room:" + count}
		add(methodRow{apiCall: apiCall{
			method: "presence", request: room, want: `"total":` + count + ",", peerMethod: "presence",
		}}, "%d members", n)
		add(methodRow{apiCall: apiCall{
			method: "count", request: members{"channels": []string{"room:" + count}}, want: `"total":` + count + ",",
			peerMethod: "presence_stats", peerRequest: room,
		}}, "%d members", n)
		pattern := "own" + count + ".*"
		add(methodRow{apiCall: apiCall{
			method: "channels", request: members{"pattern": pattern, "limit": n}, want: fmt.Sprintf(`.%d"`, n-1),
			peerMethod: "channels", peerRequest: members{"pattern": pattern},
		}}, "%d channels", n)
		var blocks []apiCall
		for _, user := range numbered("blocked", n) {
			blocks = append(blocks, block(user))
		}
		add(methodRow{setUp: blocks, apiCall: apiCall{
			method: "blocked", request: members{}, want: fmt.Sprintf(`"blocked%d"`, n-1),
		}}, "%d users", n)
		add(methodRow{setUp: blocks, before: blocks[:1], apiCall: unblock("blocked0").wanting(`"blocked":true`)},
			"one of %d users", n)
	}
	for _, size := range []int{100, 100_000} {
		forget := members{"channel": "state:answer", "ops": []members{{"op": "delete", "key": "text"}}}
		add(methodRow{before: []apiCall{{method: "update", request: forget}}, apiCall: apiCall{
			method:  "append",
			request: members{"channel": "state:answer", "key": "text", "text": fmt.Sprintf("%0*d", size, 0)},
			want:    fmt.Sprintf(`"length":%d`, size),
		}}, "%d bytes", size)
	}
	for _, n := range []int{1, 100} {
		user, sessions := "has"+strconv.Itoa(n), fmt.Sprintf(`"sessions":%d`, n)
		change := func(method string) apiCall {
			return apiCall{method: method, request: members{"user": user, "channels": []string{"granted"}},
				peerMethod: method, peerRequest: members{"user": user, "channel": "granted"}}
		}
		join, leave, leaver := change("subscribe"), change("unsubscribe"), members{"user": leaverPlan.user}
		for _, row := range []methodRow{
			{apiCall: apiCall{method: "sessions", request: members{"user": user}, want: `"session"`}},
			{apiCall: join.wanting(sessions), before: []apiCall{leave}},
			{apiCall: leave.wanting(sessions), before: []apiCall{join}},
			{apiCall: apiCall{
				method: "refresh", want: sessions, peerMethod: "refresh",
				request:     members{"user": user, "expires_ms": fixtureTTL.Milliseconds()},
				peerRequest: members{"user": user, "expire_at": time.Now().Add(fixtureTTL).Unix()},
			}},
			{apiCall: apiCall{method: "disconnect", request: leaver, want: sessions, peerMethod: "disconnect"},
				before: []apiCall{unblock(leaverPlan.user)}, closes: n},
			{apiCall: block(leaverPlan.user).wanting(sessions), before: []apiCall{unblock(leaverPlan.user)}, closes: n},
		} {
			add(row, map[bool]string{true: "%d session", false: "%d sessions"}[n == 1], n)
		}
	}
	return rows
}

// wanting returns a copy of c whose response must contain the given text.
func (c apiCall) wanting(text string) apiCall {
	c.want = text
	return c
}

// structuredData returns an object whose JSON has about the given size. It consists of many small values, because
// one long string would be unusually cheap to encode and to check.
func structuredData(size int) members {
	const itemBytes = 45
	items := make([]members, size/itemBytes)
	for i := range items {
		items[i] = members{"id": 1000 + i, "done": i%2 == 0, "title": "Buy bread"}
	}
	return members{"items": items}
}

// numbered returns n names that end with the numbers from 0.
func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}
