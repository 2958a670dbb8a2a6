package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/edge/optional/filter"
	"hawser/edge/optional/filter/sandbox"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

// Filter is a WebAssembly module that examines the requests of clients.
type Filter struct {
	// Name identifies the filter in logs and metrics. Required.
	Name string `yaml:"name"`
	// File is the module's .wasm file. Required.
	File string `yaml:"file"`
	// Connect applies the filter to each connection and each refreshed token. Default false.
	Connect bool `yaml:"connect,omitempty"`
	// Subscribe lists the patterns of the channels whose subscriptions the filter examines.
	Subscribe []string `yaml:"subscribe,omitempty"`
	// Publish lists the patterns of the channels whose publications and state updates the filter
	// examines. Publications from backends are not filtered.
	Publish []string `yaml:"publish,omitempty"`
	// RPC lists the patterns of the methods whose calls the filter examines.
	RPC []string `yaml:"rpc,omitempty"`
	// Settings is a text that the module receives in the environment variable FILTER_SETTINGS.
	Settings string `yaml:"settings,omitempty"`
	// SettingsFile is a file that contains the settings.
	SettingsFile string `yaml:"settings_file,omitempty"`
	// Timeout is the CPU time that the filter may use for one request. Default 50ms.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"1ms..1s"`
	// Memory is the memory limit for each instance of the module. Default 32MiB.
	Memory Size `yaml:"memory,omitempty" range:"64KiB..256MiB"`
}

// maxFilters limits the number of filters, which are searched linearly for each request.
const maxFilters = 32

// resolve returns the filter with its defaults applied.
func (f Filter) resolve() Filter {
	f.Timeout, f.Memory = cmp.Or(f.Timeout, filter.DefaultTimeout), cmp.Or(f.Memory, filter.DefaultMemory)
	return f
}

func decodeFilter(n *yaml.Node, f *Filter) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the keys \"name\" and \"file\", found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(f).Elem())
}

func (k *checker) checkFilters(c Config) {
	if len(c.Filters) > maxFilters {
		k.fail("filters", len(c.Filters), "must list at most %d filters", maxFilters)
	}
	for i, f := range c.Filters {
		path := func(key string) string { return fmt.Sprintf("filters[%d].%s", i, key) }
		k.checkTags(reflect.ValueOf(f.resolve()), path(""))
		switch {
		case !names.IsToken(f.Name) || len(f.Name) > 64:
			k.fail(path("name"), f.Name, "must consist of 1 to 64 letters, digits, underscores and hyphens")
		case slices.ContainsFunc(c.Filters[:i], func(other Filter) bool { return other.Name == f.Name }):
			k.fail(path("name"), f.Name, "is also the name of an earlier filter")
		case f.File == "":
			k.fail(path("file"), "", "required")
		case !f.Connect && len(f.Subscribe)+len(f.Publish)+len(f.RPC) == 0:
			k.fail(path("name"), f.Name, "applies to no request; set connect, subscribe, publish or rpc")
		case f.Settings != "" && f.SettingsFile != "":
			k.fail(path("settings_file"), f.SettingsFile, "cannot be combined with settings")
		}
		checkPatterns := func(key string, patterns []string, check func(string) error) {
			for _, pattern := range patterns {
				if pattern == "true" || pattern == "false" {
					k.fail(path(key), pattern, "must be a list of patterns, such as [\">\"] for all names")
				} else if err := check(pattern); err != nil {
					k.fail(path(key), pattern, "%v", err)
				}
			}
		}
		checkPatterns("subscribe", f.Subscribe, names.CheckPattern)
		checkPatterns("publish", f.Publish, names.CheckPattern)
		checkPatterns("rpc", f.RPC, names.CheckMethodPattern)
	}
}

// FilterSpecs reads the files of the filters.
func (c Config) FilterSpecs() (all []filter.Spec, err error) {
	for i, f := range c.Filters {
		f = f.resolve()
		s := filter.Spec{Name: f.Name, Settings: f.Settings, Limits: sandbox.Limits{Time: f.Timeout, Memory: int64(f.Memory)},
			Connect: f.Connect, Subscribe: f.Subscribe, Publish: f.Publish, RPC: f.RPC}
		if s.Module, err = c.readBinary(f.File); err != nil {
			return nil, fmt.Errorf("filters[%d].file: %w", i, err)
		}
		if f.SettingsFile != "" {
			if s.Settings, err = textfile.Read(f.SettingsFile); err != nil {
				return nil, fmt.Errorf("filters[%d].settings_file: %w", i, err)
			}
		}
		if strings.Contains(s.Settings, "\x00") {
			return nil, fmt.Errorf("filters[%d]: the settings must be text without zero bytes", i)
		}
		all = append(all, s)
	}
	return all, nil
}

// checkFilterFiles verifies that the filters' modules can start.
func (c Config) checkFilterFiles() error {
	specs, err := c.FilterSpecs()
	for i := 0; err == nil && i < len(specs); i++ {
		if err = specs[i].Check(); err != nil {
			err = fmt.Errorf("filters[%d].file: %s: %w", i, c.Filters[i].File, err)
		}
	}
	return err
}
