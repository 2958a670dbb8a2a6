package journaling

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

// unwrittenFile holds the result of journal.Journal.Unwritten until the node's next run.
const unwrittenFile = "unwritten-closes.pb" // in node.data_dir

var correctBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

func (jr *Journal) unwrittenPath() string {
	return filepath.Join(jr.env.Config().Node.DataDir, unwrittenFile)
}

// saveUnwritten adds the close records that the closed journal could not write to unwrittenFile.
func (jr *Journal) saveUnwritten() error {
	unwritten := jr.journal.Unwritten()
	if unwritten == nil || jr.env.Config().Node.DataDir == "" {
		return nil
	}
	if earlier, err := jr.loadUnwritten(); err == nil { // this run has never reached the journal
		unwritten.Corrections = append(earlier.GetCorrections(), unwritten.Corrections...)
	}
	data, err := proto.Marshal(unwritten)
	if err != nil {
		return err
	}
	return textfile.Replace(jr.unwrittenPath(), data)
}

func (jr *Journal) loadUnwritten() (*clusterv1.JournalBatch, error) {
	data, err := os.ReadFile(jr.unwrittenPath())
	if err != nil {
		return nil, err
	}
	unwritten := new(clusterv1.JournalBatch)
	return unwritten, proto.Unmarshal(data, unwritten)
}

// correctLastRun hands the records in unwrittenFile to the journal and removes the file. It retries until
// it succeeds or ctx is done.
func (jr *Journal) correctLastRun(ctx context.Context) {
	unwritten, err := jr.loadUnwritten()
	if errors.Is(err, fs.ErrNotExist) || jr.env.Config().Node.DataDir == "" {
		return
	}
	for try := 0; err == nil && jr.journal.Correct(ctx, unwritten) != nil; try++ { // the journal logs its outage
		if !ticks.Sleep(ctx, correctBackoff.Delay(try)) {
			return
		}
	}
	if err = errors.Join(err, os.Remove(jr.unwrittenPath())); err != nil {
		jr.env.Log.Warn("cannot use the close records that this node saved when it stopped; "+
			"the journal may show their connections as lost", "file", jr.unwrittenPath(), "err", err)
	}
}
