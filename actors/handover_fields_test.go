package actors

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"hawser/actors/ports"
	"hawser/actors/session"
)

// fieldDecision lists the fields of a struct by what a handover does with them.
type fieldDecision struct {
	carried string // written by Export and restored by Import
	rebuilt string // derived from carried state, from the configuration, or by repeating a command
	dropped string // deliberately starts empty in the new process
}

// TestHandoverFields fails if a struct with the state of a connection has a field for which nobody
// has decided what a handover does.
func TestHandoverFields(t *testing.T) {
	sessionType, conn := reflect.TypeFor[session.Session](), reflect.TypeFor[Conn]()
	transient, out := fieldType(sessionType, "transient"), fieldType(conn, "out")
	for structType, d := range map[reflect.Type]fieldDecision{
		conn: {
			carried: "tenant opened wire keepsURL out seen expires established dropped session journalHandle " +
				"sessionID user generation since pinged degradationID",
			rebuilt: "invoker system shard transport reviewAt counted slot held nextOfUser prevOfUser slots",
			dropped: "mailbox frames stopped failed dirty issued"},
		sessionType: {
			carried: "phase closeCause strikes moving flags superseded warnedAt setup stateTime user claims " +
				"subs transient messages bytes usesSDK",
			rebuilt: "config refreshing attempts inFlight presenceInFlight group"},
		fieldType(sessionType, "subs"): {
			carried: "channel id joined present watch byServer grounds wantsAccess",
			rebuilt: "attempt readOnly verifying",
		},
		fieldType(sessionType, "claims"): {carried: "subscribe publish public path permits credential", rebuilt: "withdrawals"},
		transient: {
			carried: "handshake connect trace queued login channels memberData",
			rebuilt: "opening decisions updates"},
		reflect.TypeFor[session.Permit]():    {carried: "User Claims Data Publish EndsMs", dropped: "NeedsHook"},
		reflect.TypeFor[session.Handshake](): {carried: "Token Remote Header Path Raw", rebuilt: "Group", dropped: "AcceptedAt"},
		reflect.TypeFor[session.Selection](): {carried: "Filter Latest"},
		reflect.TypeFor[ports.Wire]():        {carried: "Protocol Deflate", rebuilt: "Bytes"},
		reflect.TypeFor[translated](): {
			carried: "translator lastBeat hasGap",
			rebuilt: "Transport mu heldBytes isLoginChecked",
		},
		reflect.TypeFor[topicSlot]():   {carried: "topic", rebuilt: "index watching"},
		reflect.TypeFor[login]():       {carried: "request identity", rebuilt: "renewing epoch attempts"},
		reflect.TypeFor[pendingMove](): {carried: "deadline url move resendAt interval"},
		reflect.TypeFor[stateCursor](): {carried: "topic at started", rebuilt: "serial behind missed resumes"},
		reflect.TypeFor[directory](): {
			carried: "blocked absent departures",
			rebuilt: "mu sessions ordered users perTenant reserved superseded",
		},
		out: {carried: "sealed held queue", rebuilt: "mu bytes", dropped: "abandoned"},
		fieldType(out, "queue"): {
			carried: "frames head offset extraBytes",
			rebuilt: "lossy full meter metered pacedBytes wake watchers",
			dropped: "writing",
		},
		reflect.TypeFor[shard](): {
			carried: "recoveries userWatchers cursors stateReaders moves outstanding",
			rebuilt: "spawner number slice system pid credits done watchers newestWaiters mu table protocols " +
				"delayedUsers passes",
			dropped: "dirty flushScheduled actions pingFrame pings duePings lastSweep pongExtension probeCredit lastProbed " +
				"burst burstBytes " +
				"fanouts sharedFetches ending refused marked stopping sweeping heldResults heldConns",
		},
	} {
		decided := strings.Fields(d.carried + " " + d.rebuilt + " " + d.dropped)
		for i := range structType.NumField() {
			if name := structType.Field(i).Name; !slices.Contains(decided, name) {
				t.Errorf("%v.%s is new: carry it in the handover (see handover_export.go) if clients would notice "+
					"its loss, and list it in this test", structType, name)
			}
		}
		for _, name := range decided {
			if _, ok := structType.FieldByName(name); !ok {
				t.Errorf("%v.%s no longer exists: remove it from this test", structType, name)
			}
		}
	}
}

// fieldType returns the struct type that a field holds or points to.
func fieldType(structType reflect.Type, name string) reflect.Type {
	field, _ := structType.FieldByName(name)
	if field.Type.Kind() == reflect.Struct {
		return field.Type
	}
	return field.Type.Elem()
}
