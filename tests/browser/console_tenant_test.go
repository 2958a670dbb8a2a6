//go:build slow

package browser

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/tenants"
)

func TestConsoleTenants(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.open(command{Do: "open", Tab: "console", URL: f.URL + "/console/#tenants", Width: 1280, Height: 800})
	tab.Wait(id("tenants-text"), "No tenants are registered")

	c, err := adminclient.New(adminclient.Config{URLs: []string{f.URL}})
	if err != nil {
		t.Fatal(err)
	}
	settings := tenants.Settings{
		Pool:   "large",
		Auth:   tenants.Auth{HMACSecret: tenants.NewSigningSecret()},
		Limits: tenants.Limits{Connections: 5000},
	}
	for i := range 101 {
		if _, err := c.AddTenant(t.Context(), fmt.Sprintf("t%03d", i), settings); err != nil {
			t.Fatal(err)
		}
	}
	tab.Wait(id("tenants-text"), "101 tenants")
	tab.Click(id("tenants-next"))
	tab.Click(id("tenant-link-t100"))
	tab.Wait(id("tenant-facts"), "0 of 5,000")
	got := tab.Text(id("tenant-settings"))
	if !strings.Contains(got, "redacted:") || strings.Contains(got, settings.Auth.HMACSecret.Reveal()) {
		t.Errorf("got the settings %q, want a placeholder for the secret", got)
	}

	tab.Click(id("tenant-suspend"))
	tab.Fill(id("suspend-reason"), "<b>unpaid</b>")
	tab.Click(id("suspend-confirm"))
	tab.Wait(id("tenant-facts"), "<b>unpaid</b>")
	tab.Wait(id("tenant-rows"), "suspended")
	tab.Fill(id("tenant-prefix"), "t00")
	tab.Wait(id("tenants-text"), "10 tenants")
	tab.screenshot("tenants")
	tab.Click(id("tenant-resume"))
	tab.Wait(id("tenant-facts"), "active")
	tab.CheckProblems(nil)

	phone := b.open(command{Do: "open", Tab: "phone", URL: f.URL + "/console/#tenants/t100", Width: 390, Height: 844})
	phone.Wait(id("tenant-settings"), "large")
	var width int
	phone.evaluate(`document.documentElement.scrollWidth`, &width)
	if width > 390 {
		t.Errorf("the page is %d px wide, want at most 390", width)
	}
	if !phone.inView(id("tab-cluster")) {
		t.Error("the last tab is out of view")
	}
	phone.screenshot("tenants-phone")
}
