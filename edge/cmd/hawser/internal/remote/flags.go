package remote

import "strings"

// flagWording pairs each phrase in which a node names a field or a parameter of the admin API with the phrase for the
// command line.
var flagWording = []string{
	`set "force" to true`, "use --force",
	`confirm with "force"`, "confirm with --yes",
	`set "convert" to true`, "add --yes",
	`use the "abandon" option`, "use --abandon",
	`with "revoke"`, "with --revoke",
	`without "revoke"`, "without --revoke",
	`set "settings" to "keep"`, "add --settings keep",
	`set "settings" to "restore"`, "add --settings restore",
	`without "settings"`, "without --settings",
	`which "dry_run" shows`, "which --dry-run shows",
	`another name in "node"`, "another name with --name",
	`omit "program"`, "use --any-version",
	"the backup is encrypted; decrypt it first",
	"the backup is encrypted; give its key with --passphrase-file or --identity-file",
	"extract the settings with hawser backup verify", "run hawser backup verify --save-settings DIR",
	"pusher.secret are required", "pusher.secret are required; to generate the missing values, add --pusher",
	"replace it with a longer one", "replace it with hawser tenant rotate-secret NAME --pusher",
}

var flagReplacer = strings.NewReplacer(flagWording...)

// WithFlags rewords a message from a node, so that it names flags instead of fields.
func WithFlags(message string) string { return flagReplacer.Replace(message) }

// ErrorWithFlags applies WithFlags to an error, which may be nil.
func ErrorWithFlags(err error) error {
	if err == nil {
		return nil
	}
	return rewordedError{WithFlags(err.Error()), err}
}
