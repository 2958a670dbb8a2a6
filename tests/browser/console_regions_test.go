//go:build slow

package browser

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// Columns of the regions card.
const linkColumn, nodesColumn, ageColumn = 2, 4, 7

// regionCell returns the selector of one cell of the regions card.
func regionCell(region string, column int) string {
	return fmt.Sprintf("tr:has(%s) td:nth-child(%d)", id("region-"+region), column)
}

// TestConsoleLinkedRegions verifies that the consoles of two real regions show both regions,
// and that a lost region stays listed with its last data and appears in the banner.
func TestConsoleLinkedRegions(t *testing.T) {
	t.Parallel()
	b, ctx := newBrowser(t), testkit.Context(t)
	start := func(name, listen string) (*Node, *adminclient.Client) {
		n := startNode(t, func(c *config.Config) {
			c.Region = config.Region{Name: name, Secret: config.Secret(strings.Repeat(name, 8)), Listen: listen}
		})
		client, err := adminclient.New(adminclient.Config{URLs: []string{"http://" + n.addrs.Admin}})
		if err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, name+" has registered its node", func() bool {
			nodes, err := client.Nodes(ctx)
			return err == nil && len(nodes.Nodes) == 1
		})
		return n, client
	}
	east, eastAdmin := start("east", harness.FreeAddresses(t, 1)[0])
	west, westAdmin := start("west", "")
	invitation, err := eastAdmin.InviteRegion(ctx, api.InviteRegion{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := westAdmin.LinkRegion(ctx, api.LinkRegion{URL: invitation.URL, Token: invitation.Token}); err != nil {
		t.Fatal(err)
	}

	open := func(n *Node, self, other string) *Tab {
		tab := b.Open(self, "http://"+n.addrs.Admin+"/console/")
		tab.Wait(regionCell(self, linkColumn), "this region")
		tab.Wait(regionCell(other, linkColumn), "up")
		tab.Wait(regionCell(other, nodesColumn), "1 of 1")
		tab.Wait(regionCell(other, ageColumn), " s")
		return tab
	}
	open(west, "west", "east").CheckProblems(nil)
	tab := open(east, "east", "west")

	west.stop()
	tab.Wait(regionCell("west", linkColumn)+".bad", "down since")
	tab.Wait(id("region-problems"), "Link to west: ")
	tab.Wait(regionCell("west", ageColumn), " s")
	tab.Wait(id("findings"), "the link to region west is down")
	tab.Wait(id("verdict-text"), "attention")
	tab.CheckProblems(nil)
}

// describedRegions lists regions whose state the test sets.
type describedRegions struct {
	admin.Regions
	linked atomic.Pointer[[]api.Region]
}

func (*describedRegions) Self() string             { return "east" }
func (r *describedRegions) Describe() []api.Region { return *r.linked.Load() }

// TestConsoleRegionAges verifies that the regions card shows the age of each region's data, and
// marks old and missing data.
func TestConsoleRegionAges(t *testing.T) {
	t.Parallel()
	const markup = "<b>n2</b> is down"
	up := &api.RegionLink{State: api.LinkUp, RoundTripMS: 80}
	down := &api.RegionLink{State: api.LinkDown, Since: time.Now(), Cause: "no node is reachable"}
	healthy := &api.RegionSummary{Nodes: 3, ActiveNodes: 3, Connections: 12_000}
	troubled := &api.RegionSummary{
		Nodes:       3,
		ActiveNodes: 2,
		Problems:    1,
		Findings:    []api.Finding{{Where: "n2", What: markup}},
	}
	regions := &describedRegions{}
	regions.linked.Store(&[]api.Region{
		{Name: "north", Link: down, Summary: troubled, AgeMS: 125_000},
		{Name: "south", Link: down},
		{Name: "west", Link: up, Summary: healthy, AgeMS: 3000},
	})
	b, f := newBrowser(t), startFleet(t, nil, func(d *admin.Deps) { d.Regions = regions })

	tab := b.Open("console", f.URL+"/console/")
	tab.Wait(regionCell("east", ageColumn)+":not(.bad)", "0 s")
	tab.Wait(regionCell("north", ageColumn)+".bad", "2 min 5 s")
	tab.Wait(regionCell("south", ageColumn)+".bad", "no data")
	tab.Wait(regionCell("west", ageColumn)+":not(.bad)", "3 s")
	tab.Wait(id("region-problems"), "In north, 2 min 5 s ago: n2: "+markup)
	var names []string
	tab.evaluate(`[...document.querySelectorAll("#region-rows th")].map((th) => th.textContent)`, &names)
	want := []string{"east", "north", "south", "west"}
	if !slices.Equal(names, want) || !tab.inView(id("region-west")) {
		t.Errorf("got the regions %q, want %q to be visible", names, want)
	}
	tab.screenshot("regions")

	regions.linked.Store(&[]api.Region{{Name: "north", Link: up, Summary: healthy, AgeMS: 1000}})
	tab.Wait(regionCell("north", ageColumn)+":not(.bad)", "1 s")
	if rows, problems := tab.Count("#region-rows tr"), tab.Count("#region-problems li"); rows != 2 || problems != 0 {
		t.Errorf("got %d regions and %d problems after the recovery, want 2 and 0", rows, problems)
	}
	tab.CheckProblems(nil)
}
