package backup

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/snapshots"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Section names.
const (
	sectionSettings    = "settings"
	sectionConfig      = "config"
	sectionBlocks      = "blocks"
	sectionRevocations = "revocations"
	sectionKicks       = "kicks"
	sectionMarks       = "marks"
	sectionManifest    = "manifest"
	streamPrefix       = "stream/"
)

var smallSections = []string{sectionSettings, sectionConfig, sectionBlocks, sectionRevocations, sectionKicks, sectionMarks, sectionManifest}

const (
	// maxSectionBytes limits each section other than a stream, because those are read into memory.
	maxSectionBytes = 256 << 20
	maxStreams      = 1 << 20
)

// A Manifest describes a backup. Its JSON form is part of the file format.
type Manifest struct {
	Created     time.Time           `json:"created"`
	Cluster     string              `json:"cluster"` // cluster.name
	Prefix      string              `json:"prefix"`  // nats.prefix
	Version     string              `json:"version"` // the hawser release
	NATSVersion string              `json:"nats_version"`
	Streams     []*snapshots.Stream `json:"streams"`
	Warnings    []string            `json:"warnings,omitempty"`
}

// Lists holds the entries of the access lists.
type Lists struct{ Blocks, Revocations, Kicks []*clusterv1.Block }

func (l *Lists) bySection() map[string]*[]*clusterv1.Block {
	return map[string]*[]*clusterv1.Block{sectionBlocks: &l.Blocks, sectionRevocations: &l.Revocations, sectionKicks: &l.Kicks}
}

// contents holds everything in a verified backup except the messages.
type contents struct {
	Manifest
	settings      *clusterv1.State
	configuration *Configuration // nil if the backup has none
	lists         Lists
	marks         map[string][]byte
	offsets       map[string]int64 // where the data of each section starts in the file
	size          int64
}

// Verify reads a whole backup, checks its checksums and its structure, and describes it. It needs
// no cluster. The error is an *InvalidError unless reading fails.
func Verify(file io.Reader) (*api.Backup, error) {
	b, _, err := ReadConfiguration(file)
	return b, err
}

// ReadConfiguration is like Verify, but also returns the settings, or nil if the backup has none.
func ReadConfiguration(file io.Reader) (*api.Backup, *Configuration, error) {
	c, err := readContents(file)
	if err != nil {
		return nil, nil, err
	}
	return c.describe(), c.configuration, nil
}

func readContents(file io.Reader) (c *contents, err error) {
	c = &contents{offsets: make(map[string]int64)}
	sections := make(map[string]*limitedBuffer)
	c.size, err = scan(file, func(name string, offset int64) (io.Writer, error) {
		if _, repeated := c.offsets[name]; repeated || len(c.offsets) > maxStreams || len(name) > 512 {
			return nil, invalid("the backup is corrupted: the section at byte %d is unexpected", offset)
		}
		if c.offsets[name] = offset; !slices.Contains(smallSections, name) {
			return io.Discard, nil
		}
		sections[name] = new(limitedBuffer)
		return sections[name], nil
	})
	if err != nil {
		return nil, err
	}
	for _, name := range smallSections {
		if sections[name] == nil && name == sectionConfig {
			continue
		}
		if sections[name] == nil {
			return nil, invalid("the backup lacks the section %q", name)
		}
		if err := c.decodeSection(name, sections[name].data); err != nil {
			return nil, invalid("cannot read the section %q of the backup: %v", name, err)
		}
	}
	return c, c.checkStreams()
}

type limitedBuffer struct{ data []byte }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxSectionBytes {
		return 0, invalid("a section of the backup exceeds the limit of %d bytes", maxSectionBytes)
	}
	b.data = append(b.data, p...)
	return len(p), nil
}

func (c *contents) decodeSection(name string, data []byte) (err error) {
	switch name {
	case sectionManifest:
		return json.Unmarshal(data, &c.Manifest)
	case sectionConfig:
		return json.Unmarshal(data, &c.configuration)
	case sectionMarks:
		return json.Unmarshal(data, &c.marks)
	case sectionSettings:
		c.settings, err = ring.ReadSnapshot(bytes.NewReader(data))
		return err
	}
	var list clusterv1.BlocksAnswer
	err = proto.Unmarshal(data, &list)
	*c.lists.bySection()[name] = list.GetBlocks()
	return err
}

// checkStreams verifies that the manifest lists exactly the streams that the file contains.
func (c *contents) checkStreams() error {
	unlisted := make(map[string]bool)
	for name := range c.offsets {
		if stream, ok := strings.CutPrefix(name, streamPrefix); ok {
			unlisted[stream] = true
		}
	}
	for _, s := range c.Streams {
		if s == nil || !unlisted[s.Name()] || s.FirstSeq > s.LastSeq+1 {
			return invalid("the manifest of the backup does not match its streams")
		}
		delete(unlisted, s.Name())
	}
	if len(unlisted) > 0 {
		return invalid("the manifest of the backup does not list all of its streams")
	}
	return nil
}

func (c *contents) describe() *api.Backup {
	b := &api.Backup{Format: Format, Created: c.Created, Cluster: c.Cluster, Prefix: c.Prefix, Version: c.Version, NATSVersion: c.NATSVersion,
		Nodes: []string{}, Tenants: countTenants(c.settings), Blocks: len(c.lists.Blocks), Revocations: len(c.lists.Revocations), Kicks: len(c.lists.Kicks),
		Webhooks: len(c.marks), Streams: []api.BackupStream{}, Warnings: c.Warnings}
	if s := c.configuration; s != nil {
		b.Settings = &api.BackupSettings{Version: s.Version, Stored: s.IsStored, Secrets: s.HasSecrets}
	}
	for _, n := range c.settings.GetNodes() {
		b.Nodes = append(b.Nodes, n.GetId())
	}
	for _, s := range c.Streams {
		b.Streams = append(b.Streams, api.BackupStream{Name: s.Name(), Kind: s.Kind(), Messages: s.Messages, Bytes: s.Bytes, FirstSeq: s.FirstSeq, LastSeq: s.LastSeq})
	}
	return b
}
