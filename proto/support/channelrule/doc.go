// Package channelrule defines the channel rule that the configuration, sessions, the application
// API, the admin API and history all read.
//
// An option is one field of [Rule]. Its comment is the text of the configuration reference, and its
// tags declare everything else:
//
//   - yaml: the configuration key.
//   - enum, range, accepts: the accepted values.
//   - default: the value of an option that is not set, if that is not the zero value.
//   - class: the classes that the option applies to. Without this tag, it applies to all classes.
//   - reload:"restart": the option describes how the channels are stored or shared, so only a new version of the
//     stored settings or a restart can change it.
//
// Parsing, validation, the reference, the settings digest and "hawser explain channel" follow from
// this declaration. A default must never change, because the settings digests of different releases
// omit the options that have their default value.
package channelrule
