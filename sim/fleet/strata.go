package fleet

import "time"

// For each kind of client, the distribution of round-trip times is divided into rttStrata
// equally likely bands. A large group of clients is spread over all bands, whereas a single
// client is assigned a random band.
const rttStrata = 128

// rttMidpoints returns the round-trip time at the midpoint of each band. The round-trip
// times of client kind k follow a log-normal distribution.
func rttMidpoints(k Kind) (all [rttStrata]time.Duration) {
	for i := range all {
		q := (float64(i) + 0.5) / rttStrata
		all[i] = lognormal(k.RTT, k.RTTSpread, normalQuantile(q))
	}
	return all
}
