package deploy

import (
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hawser/edge/node/config"
)

// TestPodMonitor verifies that the manual's PodMonitor uses names that the chart and the nodes' certificates have.
func TestPodMonitor(t *testing.T) {
	var monitor struct {
		Spec struct {
			Selector struct {
				Labels map[string]string `yaml:"matchLabels"`
			}
			Endpoints []struct {
				Port string
				TLS  struct {
					CA         struct{ Secret struct{ Key string } }
					ServerName string `yaml:"serverName"`
				} `yaml:"tlsConfig"`
			} `yaml:"podMetricsEndpoints"`
		}
	}
	for _, example := range yamlExample.FindAllStringSubmatch(read(t, "manual/operate/kubernetes.md"), -1) {
		if err := yaml.Unmarshal([]byte(example[1]), &monitor); err != nil {
			t.Fatal(err)
		}
	}
	if len(monitor.Spec.Endpoints) != 1 || len(monitor.Spec.Selector.Labels) == 0 {
		t.Fatalf("got %+v, want a PodMonitor with a selector and one endpoint", monitor)
	}
	endpoint := monitor.Spec.Endpoints[0]
	if hosts := config.Default().CertificateSubject().Hosts; !slices.Contains(hosts, endpoint.TLS.ServerName) {
		t.Errorf("serverName %q: a node's certificate has only %q", endpoint.TLS.ServerName, hosts)
	}
	want := map[string][]string{
		"_pod.tpl":    {"{name: " + endpoint.Port + ", containerPort: 8090}"},
		"secret.yaml": {"  " + endpoint.TLS.CA.Secret.Key + ": {{ b64enc $ca.Cert }}"},
	}
	for label := range monitor.Spec.Selector.Labels {
		want["_helpers.tpl"] = append(want["_helpers.tpl"], "\n"+label+": ")
	}
	for file, texts := range want {
		for _, text := range texts {
			if !strings.Contains(read(t, "helm/hawser/templates/"+file), text) {
				t.Errorf("%s does not contain %q", file, text)
			}
		}
	}
}
