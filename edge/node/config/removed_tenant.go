package config

import (
	"fmt"
	"strings"
)

// CheckNameIsFree returns an error if the configuration has credentials for the name of a removed
// tenant. Their holder would have access to a new tenant with that name.
func (c Config) CheckNameIsFree(tenant string) error {
	keys, err := c.Applications.ReadKeys()
	if err != nil {
		return err
	}
	var found []string
	for _, k := range keys {
		if k.Tenant == tenant {
			found = append(found, "the API key "+k.Name)
		}
	}
	for _, s := range c.ProtocolSummaries() {
		if text := s.Credentials[tenant]; text != "" {
			found = append(found, text)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("a new tenant %s would inherit credentials of the removed tenant; delete these from the configuration of every node, and reload it: %s",
		tenant, strings.Join(found, ", "))
}
