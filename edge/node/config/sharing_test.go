package config_test

import (
	"testing"

	"hawser/edge/node/config"
)

func TestSharing(t *testing.T) {
	cfg := config.Config{Channels: []config.ChannelRule{{Pattern: "news"}, {Pattern: "room.staff"}, {Pattern: "room.*", Shared: true},
		{Pattern: "chat.>", Class: config.History, Home: "east"}, {Pattern: ">"}}}
	s := cfg.Sharing()
	if len(s) != 3 {
		t.Errorf("got %v, want only the rules that affect sharing, so that the others can be reloaded", s)
	}
	for channel, want := range map[string][2]bool{"news": {}, "room.staff": {}, "room.1": {true, true}, "chat.1": {true, false}, "other": {}} {
		if got := [2]bool{s.IsShared(channel), s.IsBroadcast(channel)}; got != want {
			t.Errorf("%s: shared and broadcast are %v, want %v", channel, got, want)
		}
	}
}

func TestClassesRecordSharing(t *testing.T) {
	c := config.Default()
	c.Channels = []config.ChannelRule{{Pattern: "news.>", Shared: true}, {Pattern: ">", Class: config.History}}
	if c.Classes()[0].Broadcast {
		t.Error("a class is shared although the node has no region")
	}
	c.Region.Name = "eu"
	if got := c.Classes(); !got[0].Broadcast || got[1].Broadcast || c.Streams()[0].Broadcast {
		t.Errorf("got the classes %+v and the streams %+v, want only the first class to be shared", got, c.Streams())
	}
}
