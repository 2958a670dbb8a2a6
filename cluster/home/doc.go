// Package home has the rules for which node serves a session, its home.
//
// A session follows its client: the node that the client reaches serves it, new or
// back, because positions come with the client and publications from the stream. The
// fence ends an older connection of the session. The ring decides how much each node
// takes: a node that takes nothing, or has more than its share, passes clients on to
// nodes with room.
//
// Entry.Place picks the home of a client. Mover moves the sessions of a node that
// drains or gives some away. Guide ends relays. Evacuation sends the clients of a node that
// cannot deliver to other nodes, and CatchUp brings a node up to date when it is back.
//
// The rules are functions of their arguments. edge/sessions/place calls them with what the node
// knows, and the simulator with what its nodes know.
package home
