// Package front generates load balancer configurations for a cluster and checks existing
// ones. Each load balancer has a template in this directory. The directory deploy/front
// contains the output for three nodes.
//
// The caller provides a [Plan]. [Write] rejects node IDs and host names that could inject
// configuration directives. Only [Monitor] uses the network: it checks the nodes' client
// ports for nginx, which has no active health checks.
package front
