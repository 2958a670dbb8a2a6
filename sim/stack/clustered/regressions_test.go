//go:build slow

package clustered

import (
	"syscall"
	"time"

	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
)

// regressions lists the parts that have found a fault in the product. Every CI run plays them.
//
// An entry spells out its faults, so a change of the generators does not affect it. Its seed still selects the traffic
// and the network's jitter. Nodes are identified by their index, so 0 is n1.
//
// A failed schedule prints its entry. Add it with the fix, describe the fault in a comment, and run gofmt.
var regressions = []part{
	// One flipped bit in a block made a node use all memory at every start (fixed in 5c153eb9).
	storagePlan{
		seed: 115, nodes: 3,
		link:  network.Link{Latency: 100 * time.Microsecond, Jitter: 50 * time.Microsecond, Bandwidth: 262144},
		limit: 2, historyBytes: 67108864, wideNode: 1,
		incidents: []incident{
			{
				outages: []outage{
					{action: shutDown, node: 1},
					{action: shutDown, node: 2},
					{action: shutDown, node: 0, lag: 5465 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 1 * time.Second,
				restore:     &restoration{method: machine.ReplaceDirectory, isStopped: true, age: 1 * time.Second},
				mayEndEpoch: true, mustEndEpoch: true,
			},
			{
				outages: []outage{
					{action: crash, node: 0},
					{action: crash, node: 2},
					{action: crash, node: 1, lag: 4646 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 1 * time.Second,
			},
			{
				outages: []outage{
					{action: crash, node: 0},
					{action: crash, node: 1, delay: 290 * time.Millisecond},
					{action: crash, node: 2, delay: 4263 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteChanged, age: 1 * time.Second}, isLate: true,
				mayEndEpoch: true, mustEndEpoch: true,
			},
			{outages: []outage{{action: crash, node: 1}}, ends: []int{0}, length: 20 * time.Second},
			{
				outages: []outage{
					{action: shutDown, node: 0, lag: 5669 * time.Millisecond},
					{action: shutDown, node: 1, delay: 37 * time.Millisecond},
					{action: shutDown, node: 2, delay: 7435 * time.Millisecond, lag: 2636 * time.Millisecond},
				},
				ends: []int{1, 2, 0}, length: 1 * time.Second,
			},
			{
				outages: []outage{
					{
						action: shutDown, node: 0,
						damage: &machine.Damage{
							Harm: machine.FlippedBit, Stream: "HW_hw_quiet*", Seed: 6853130579446794599,
						},
					},
				},
				ends: []int{0}, length: 4 * time.Second,
			},
		},
	},
	// After a power loss, a buffered message of the old epoch caused a gap every 8 seconds (fixed in fc2be1b9).
	storagePlan{
		seed: 187, nodes: 4,
		link:     network.Link{Latency: 10 * time.Millisecond, Jitter: 5 * time.Millisecond, Bandwidth: 262144},
		inMemory: true, limit: 2, historyBytes: 196608, lingers: true,
		incidents: []incident{
			{outages: []outage{{action: stallDisk, node: 2}}, ends: []int{0}, length: 8 * time.Second},
			{
				outages: []outage{
					{action: shutDown, node: 3},
					{action: shutDown, node: 2},
					{action: shutDown, node: 1},
					{action: shutDown, node: 0},
				},
				ends: []int{3, 1, 2, 0}, length: 1 * time.Second, isRolling: true,
			},
			{
				outages: []outage{{action: freeze, node: 2}, {action: powerOff, node: 1}}, ends: []int{0, 1},
				length: 4 * time.Second, isLate: true, mayEndEpoch: true,
			},
			{
				outages: []outage{
					{action: powerOff, node: 2},
					{action: crash, node: 1},
					{action: powerOff, node: 0, lag: 2721 * time.Millisecond},
				},
				ends: []int{0, 2, 1}, length: 4 * time.Second, mayEndEpoch: true, mustEndEpoch: true,
			},
			{outages: []outage{{action: isolate, node: 0}}, ends: []int{0}, length: 8 * time.Second},
			{
				outages: []outage{
					{action: powerOff, node: 1},
					{action: crash, node: 0, delay: 7436 * time.Millisecond},
					{action: powerOff, node: 2, delay: 1961 * time.Millisecond},
				},
				ends: []int{0, 2, 1}, length: 500 * time.Millisecond, isLate: true, mayEndEpoch: true,
				mustEndEpoch: true,
			},
		},
		damaged: 2,
	},
	// Restarts in turn ended the epoch, because the copy of a stream delayed a replica's report (fixed in 9b183295).
	// In rare runs, the copy delays the report of the stream's leader.
	storagePlan{
		seed: 51, nodes: 4,
		link:     network.Link{Latency: 2 * time.Millisecond, Jitter: 1 * time.Millisecond, Bandwidth: 262144},
		inMemory: true, limit: 4, historyBytes: 67108864, lingers: true, wideNode: 2,
		incidents: []incident{
			{outages: []outage{{action: shutDown, node: 3}}, ends: []int{0}, length: 8 * time.Second},
			{outages: []outage{{action: stallDisk, node: 0}}, ends: []int{0}, length: 20 * time.Second},
			{
				outages: []outage{
					{action: shutDown, node: 2},
					{action: shutDown, node: 3},
					{action: shutDown, node: 1},
					{action: shutDown, node: 0},
				},
				ends: []int{2, 0, 1, 3}, length: 1 * time.Second, isRolling: true,
			},
			{outages: []outage{{action: crash, node: 2}}, ends: []int{0}, length: 8 * time.Second},
			{
				outages: []outage{
					{action: shutDown, node: 3},
					{action: shutDown, node: 1},
					{action: shutDown, node: 0},
					{action: shutDown, node: 2},
				},
				ends: []int{1, 0, 2, 3}, length: 1 * time.Second, isRolling: true,
			},
			{
				outages: []outage{
					{action: powerOff, node: 0, lag: 4516 * time.Millisecond},
					{action: isolate, node: 2},
					{action: powerOff, node: 1, delay: 5672 * time.Millisecond, lag: 3662 * time.Millisecond},
				},
				ends: []int{1, 2, 0}, length: 500 * time.Millisecond, mayEndEpoch: true,
			},
		},
		damaged: 1,
	},
	// A state stream stayed trusted after nats-server had cut off its only block (fixed in 9a1c8937).
	storagePlan{
		seed: 2072135101, nodes: 4,
		link:  network.Link{Latency: 100 * time.Microsecond, Jitter: 50 * time.Microsecond, Bandwidth: 1048576},
		limit: 3, historyBytes: 67108864, wideNode: 3,
		incidents: []incident{
			{
				outages: []outage{
					{
						action: keepUp, node: 2,
						damage: &machine.Damage{
							Harm: machine.ZeroedSector, Stream: "HW_hw_STATE_board*", IsNewest: true,
							Seed: 2728992418599250767,
						},
					},
				},
				ends: []int{0}, length: 20 * time.Second,
			},
			{
				outages: []outage{{action: powerOff, node: 1}, {action: freeze, node: 0}}, ends: []int{0, 1},
				length: 2 * time.Second, mayEndEpoch: true,
			},
			{
				outages: []outage{{action: failWrites, node: 0, errno: syscall.EROFS}}, ends: []int{0},
				length: 20 * time.Second, mayEndEpoch: true,
			},
			{
				outages: []outage{{action: shutDown, node: 2}}, ends: []int{0}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteChanged, isStopped: true, age: 4 * time.Second},
			},
			{
				outages: []outage{
					{action: powerOff, node: 1},
					{action: powerOff, node: 2, delay: 1512 * time.Millisecond},
					{action: isolate, node: 0, lag: 7819 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 4 * time.Second, mayEndEpoch: true,
			},
			{
				outages: []outage{
					{action: isolate, node: 2},
					{action: powerOff, node: 1, delay: 6717 * time.Millisecond, lag: 6907 * time.Millisecond},
					{action: powerOff, node: 0, lag: 2593 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 2 * time.Second, isLate: true, mayEndEpoch: true,
			},
		},
		damaged: 2,
	},
	// A new leader that had been isolated kept a node out of the ring for five minutes (fixed in 2e02233f).
	schedule{
		seed: 894, nodes: 4, latency: 100 * time.Microsecond,
		steps: []step{
			{
				action: isolate, delay: 245 * time.Millisecond, length: 20 * time.Second, node: 0, other: 1,
				cores: []int{0, 1, 2},
			},
			{
				action: isolate, delay: 793 * time.Millisecond, length: 2 * time.Second, node: 0, other: 2,
				cores: []int{0, 1, 2},
			},
			{
				action: cutLink, delay: 897 * time.Millisecond, length: 20 * time.Second, node: 1, other: 2,
				cores: []int{0, 1, 2},
			},
		},
	},
	// A read timed out when a second core node froze soon after the first (fixed in f42a068a).
	schedule{
		seed: 66, nodes: 4, latency: 10 * time.Millisecond,
		steps: []step{
			{
				action: freeze, delay: 665 * time.Millisecond, length: 8 * time.Second, node: 1, other: 3,
				cores: []int{0, 1, 2},
			},
			{
				action: freeze, delay: 157 * time.Millisecond, length: 20 * time.Second, node: 2, other: 1,
				cores: []int{0, 1, 2},
			},
			{action: changeCore, delay: 919 * time.Millisecond, node: 0, other: 3, cores: []int{3, 1, 2}},
			{
				action: blackout, length: 500 * time.Millisecond, node: 3, other: 0, cores: []int{3, 1, 2},
				unpowered: []int{3, 2},
			},
		},
	},
	// A core node loses power just after its links have been slow. This failed in cf5cee0b.
	schedule{
		seed: 3478974022, nodes: 4, latency: 10 * time.Millisecond,
		steps: []step{
			{
				action: freeze, delay: 770 * time.Millisecond, length: 8 * time.Second, node: 2, other: 3,
				cores: []int{0, 1, 2},
			},
			{
				action: powerOff, delay: 351 * time.Millisecond, length: 20 * time.Second, node: 0, other: 1,
				cores: []int{0, 1, 2}, unpowered: []int{0},
			},
			{
				action: slowLinks, length: 8 * time.Second, node: 0, other: 0, cores: []int{0, 1, 2},
				impairment: impairment{
					name: "a delay of 150 ms",
					link: network.Link{Latency: 150 * time.Millisecond, Jitter: 50 * time.Millisecond},
				},
			},
			{
				action: powerOff, delay: 301 * time.Millisecond, length: 500 * time.Millisecond, node: 0, other: 2,
				cores: []int{0, 1, 2}, unpowered: []int{0},
			},
		},
	},
	// The ends of a broken link deposed each other as stream leaders, so writes failed for 46 s (fixed in c4968062).
	schedule{
		seed: 676232227, nodes: 5, latency: 2 * time.Millisecond,
		steps: []step{
			{action: changeCore, delay: 408 * time.Millisecond, node: 1, other: 4, cores: []int{0, 4, 2}},
			{
				action: crash, delay: 477 * time.Millisecond, length: 20 * time.Second, node: 4, other: 2,
				cores: []int{0, 4, 2},
			},
			{
				action: slowLinks, length: 8 * time.Second, node: 1, other: 0, cores: []int{0, 4, 2},
				impairment: impairment{
					name: "a delay of 150 ms",
					link: network.Link{Latency: 150 * time.Millisecond, Jitter: 50 * time.Millisecond},
				},
			},
			{
				action: cutLink, delay: 475 * time.Millisecond, length: 20 * time.Second, node: 2, other: 0,
				cores: []int{0, 4, 2},
			},
		},
		withoutSDK: []int{1, 2, 3, 4},
	},
	// Packet loss on one core node made a healthy one close its clients (fixed in 2f66a934).
	schedule{
		seed: 139, nodes: 4, latency: 100 * time.Microsecond,
		steps: []step{
			{
				action: powerOff, delay: 394 * time.Millisecond, length: 2 * time.Second, node: 2, other: 1,
				cores: []int{0, 1, 2}, unpowered: []int{2},
			},
			{
				action: isolate, delay: 113 * time.Millisecond, length: 2 * time.Second, node: 2, other: 1,
				cores: []int{0, 1, 2},
			},
			{action: changeCore, delay: 836 * time.Millisecond, node: 2, other: 3, cores: []int{0, 1, 3}},
			{
				action: slowLinks, length: 20 * time.Second, node: 0, other: 0, cores: []int{0, 1, 3},
				impairment: impairment{name: "15% packet loss", link: network.Link{Loss: 0.15}},
			},
		},
		withoutSDK: []int{0, 2, 3},
	},
	// A page of history failed, because all copies of the read reached a frozen replica (fixed in 06cfb564).
	schedule{
		seed: 57, nodes: 4, latency: 2 * time.Millisecond,
		steps: []step{
			{
				action: freeze, delay: 953 * time.Millisecond, length: 8 * time.Second, node: 1, other: 3,
				cores: []int{0, 1, 2},
			},
			{
				action: blackout, length: 2 * time.Second, node: 2, other: 0, cores: []int{0, 1, 2},
				unpowered: []int{2, 0, 3, 1},
			},
			{
				action: cutLink, delay: 931 * time.Millisecond, length: 500 * time.Millisecond, node: 2, other: 0,
				cores: []int{0, 1, 2},
			},
			{
				action: crash, delay: 615 * time.Millisecond, length: 20 * time.Second, node: 1, other: 3,
				cores: []int{0, 1, 2},
			},
		},
		withoutSDK: []int{0, 1, 2},
	},
	// A new subscriber received the keys of a purged channel from a node's cache (fixed in c5b47c83).
	storagePlan{
		seed: 1, nodes: 4,
		link:  network.Link{Latency: 10 * time.Millisecond, Jitter: 5 * time.Millisecond, Bandwidth: 262144},
		limit: 3, historyBytes: 67108864,
		incidents: []incident{
			{
				outages: []outage{{action: crash, node: 0}}, ends: []int{0}, length: 20 * time.Second,
				isAfterRaise: true,
			},
			{
				outages: []outage{{action: shutDown, node: 1}}, ends: []int{0}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteAll, age: 1 * time.Second}, isAfterRaise: true,
			},
			{
				outages: []outage{
					{
						action: crash, node: 2,
						damage: &machine.Damage{Harm: machine.ZeroedSector, Stream: "HW_hw_quiet*", IsNewest: true, Seed: 15625720616909828598},
					},
				},
				ends: []int{0}, length: 500 * time.Millisecond,
			},
			{
				outages: []outage{{action: shutDown, node: 0}}, ends: []int{0}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteChanged, isStopped: true, age: 4 * time.Second},
				isLate:  true, mayEndEpoch: true,
			},
			{
				outages: []outage{
					{
						action: keepUp, node: 2,
						damage: &machine.Damage{Harm: machine.ZeroedSector, Stream: "HW_hw_STATE_board*", IsNewest: true, Seed: 7724030728807186394},
					},
				},
				ends: []int{0}, length: 20 * time.Second,
			},
			{outages: []outage{{action: freeze, node: 2}}, ends: []int{0}, length: 20 * time.Second},
		},
		damaged: 2,
	},
	// A rebuilt index lacked the oldest publications, which were within all limits (fixed in fd7e1668).
	storagePlan{
		seed: 2, nodes: 3,
		link:  network.Link{Latency: 2 * time.Millisecond, Jitter: 1 * time.Millisecond, Bandwidth: 262144},
		limit: 2, historyBytes: 196608,
		incidents: []incident{
			{
				outages: []outage{{action: failWrites, node: 2, errno: syscall.ENOSPC}}, ends: []int{0},
				length: 20 * time.Second,
			},
			{outages: []outage{{action: stallDisk, node: 2}}, ends: []int{0}, length: 8 * time.Second},
			{
				outages: []outage{
					{action: shutDown, node: 0},
					{action: shutDown, node: 1, delay: 6233 * time.Millisecond},
					{action: shutDown, node: 2, delay: 2519 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteChanged, age: 4 * time.Second}, isLate: true,
				isAfterRaise: true, mayEndEpoch: true, mustEndEpoch: true,
			},
			{
				outages: []outage{{action: shutDown, node: 0}}, ends: []int{0}, length: 1 * time.Second,
				restore: &restoration{method: machine.ReplaceDirectory, age: 4 * time.Second},
			},
			{
				outages: []outage{{action: crash, node: 1}, {action: crash, node: 2}, {action: crash, node: 0}},
				ends:    []int{2, 0, 1}, length: 1 * time.Second,
				restore:     &restoration{method: machine.OverwriteChanged, isStopped: true, age: 4 * time.Second},
				mayEndEpoch: true, mustEndEpoch: true,
			},
			{
				outages: []outage{
					{action: shutDown, node: 2},
					{action: shutDown, node: 1, lag: 2629 * time.Millisecond},
					{action: shutDown, node: 0, lag: 4726 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 1 * time.Second, isAfterRaise: true,
			},
		},
		damaged: 1,
	},
	// A node whose writes failed returned a purged publication to a backend (fixed in c5b47c83).
	storagePlan{
		seed: 3, nodes: 4,
		link:  network.Link{Latency: 100 * time.Microsecond, Jitter: 50 * time.Microsecond, Bandwidth: 1048576},
		limit: 4, historyBytes: 196608, wideNode: 2,
		incidents: []incident{
			{
				outages: []outage{
					{action: freeze, node: 2},
					{action: shutDown, node: 0},
					{action: powerOff, node: 1, delay: 2169 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 4 * time.Second, isLate: true, mayEndEpoch: true,
			},
			{
				outages: []outage{
					{
						action: crash, node: 0,
						damage: &machine.Damage{Harm: machine.ZeroedSector, Stream: "HW_hw_quiet*", Seed: 16725308793757988455},
					},
				},
				ends: []int{0}, length: 2 * time.Second, isAfterRaise: true,
			},
			{
				outages: []outage{{action: shutDown, node: 1}}, ends: []int{0}, length: 1 * time.Second,
				restore: &restoration{method: machine.OverwriteChanged, age: 1 * time.Second}, isLate: true,
				isAfterRaise: true, mayEndEpoch: true,
			},
			{
				outages: []outage{
					{action: shutDown, node: 1},
					{action: shutDown, node: 2, lag: 4004 * time.Millisecond},
					{action: shutDown, node: 0, delay: 4831 * time.Millisecond},
					{action: shutDown, node: 3},
				},
				ends: []int{0, 1, 2, 3}, length: 1 * time.Second,
			},
			{
				outages: []outage{{action: failWrites, node: 0, errno: syscall.EIO}}, ends: []int{0},
				length: 30 * time.Second,
			},
			{
				outages: []outage{
					{action: shutDown, node: 1},
					{action: shutDown, node: 0},
					{action: shutDown, node: 2},
					{action: shutDown, node: 3},
				},
				ends: []int{2, 3, 1, 0}, length: 1 * time.Second, isRolling: true,
			},
		},
	},
	// A write displaces a message whose file has been deleted, which stops the replica.
	storagePlan{
		seed: 1322026090, nodes: 3,
		link:  network.Link{Latency: 100 * time.Microsecond, Jitter: 50 * time.Microsecond, Bandwidth: 262144},
		limit: 4, historyBytes: 67108864, lingers: true, wideNode: 2,
		incidents: []incident{
			{
				outages: []outage{
					{
						action: keepUp, node: 1,
						damage: &machine.Damage{Harm: machine.DeletedFile, Stream: "HW_hw_quiet*", Seed: 6627973324910896536},
					},
				},
				ends: []int{0}, length: 20 * time.Second, isAfterRaise: true,
			},
			{
				outages: []outage{
					{action: shutDown, node: 0},
					{action: freeze, node: 1},
					{action: freeze, node: 2, delay: 4764 * time.Millisecond},
				},
				ends: []int{0, 1, 2}, length: 2 * time.Second,
			},
		},
		damaged: 1,
	},
}
