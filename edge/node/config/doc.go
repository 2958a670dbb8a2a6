// Package config defines, loads and validates the configuration of a node.
//
// [Config] has a struct for each section of the YAML file and a field for each key. The
// comment on a field is the user documentation of its key: the configuration reference, the
// annotated default file and the flag help are generated from it. [Key] describes one key
// for those purposes.
//
// [Load] merges the sources. Flags override environment variables, which override node.env,
// the YAML file and the defaults, in that order. [Config.Validate] reports invalid values,
// and [Config.Warnings] reports valid values that are probably mistakes. [Config.Resolve]
// fills in the values that depend on the machine. Keys that are marked as live can be
// reloaded with SIGHUP.
//
// The package reads files but opens no sockets and starts no goroutines. Package node
// passes the values on to the node's components.
package config
