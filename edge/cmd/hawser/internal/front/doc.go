// Package front generates load balancer configurations for a cluster and checks existing
// configurations. This directory contains a template for each load balancer, and
// deploy/front contains sample output for three nodes.
//
// The caller provides a [Plan]. [Write] rejects node IDs and host names that could inject
// configuration directives. Only [Monitor] uses the network. It checks the nodes' client
// ports on behalf of nginx, which does not support active health checks.
package front
