// Package channelrule defines the channel rule that the configuration, sessions, the application
// API, the admin API and history all read.
//
// An option is one field of [Rule]. Its comment is the text of the configuration reference, and must
// state a default as the reference prints it, such as "Default 0B". Its tags declare the following:
//
//   - yaml: the configuration key.
//   - enum, range, accepts: the accepted values.
//   - default: the value of an option that is not set, if that is not the zero value.
//   - class: the classes that the option applies to. Without this tag, it applies to all classes.
//     An option that applies to history but not to fire becomes part of [Rule.Retention], which decides
//     whether rules share a stream.
//   - reload:"restart": the option describes how the channels are stored or shared, so only a new version of the
//     stored settings or a restart can change it.
//
// Parsing, the checks of ranges and enumerations, the reference, the settings digest and
// "hawser explain channel" follow from this declaration. The class tag is not enough to reject an
// option in a rule of another class: checkState and checkHistory in edge/node/config do that.
//
// The settings digests of different releases omit the options that have their default value. If a
// default changes, the digests must keep using the former one, as they do for state_age.
package channelrule
