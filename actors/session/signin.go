package session

// SignsIn reports whether e gives the anonymous session its user. See Identity.SignIn.
func (s *Session) SignsIn(e Verified) bool {
	return e.Refresh && e.Err == nil && e.Identity.SignIn && e.Identity.User != "" && s.user == "" && s.IsOpen()
}

// signIn gives the session its user. In the channels in which the session was an anonymous
// member, it leaves and joins again, because a member's user cannot change.
func (s *Session) signIn(e Verified, out []Effect) []Effect {
	s.setIdentity(e)
	for i := range s.subs {
		sub := &s.subs[i]
		p := s.PermitOf(sub.channel)
		if p.User == "" {
			out = sub.leavePresence(out)
		}
		out = sub.enterPresence(s.ClaimsIn(sub.channel), p.Data, out)
	}
	return confirmRefresh(e, out)
}
