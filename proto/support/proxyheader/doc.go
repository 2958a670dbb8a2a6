// Package proxyheader parses versions 1 and 2 of the PROXY protocol header. A load balancer
// sends this header at the start of a TCP connection to pass on the client's address.
//
// Any peer can forge a header. The caller must decide whether to trust the address.
package proxyheader
