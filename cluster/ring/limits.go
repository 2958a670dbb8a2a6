package ring

// CommandSet is the highest command set that this version supports. It must be incremented
// by any release that adds a command or changes a command's behavior.
//
//	1 all commands of the first release
//	2 SetTicketKeys
//	3 PutTenant, RemoveTenant, ImportTenants, SetRegions
//	4 ChangeSettings, SetCore, SetNatsClient
//	5 SetCore with a choice of voters; revoked credentials in PutTenant and in the documents of ChangeSettings
const CommandSet = 5

// RevocationSet is the command set that introduced revoked credentials.
const RevocationSet = 5

// Limits on the values in the cluster state. They determine which log entries are accepted,
// so voters with different limits would diverge. To change a limit, you must also increment
// CommandSet.
const (
	MaxWeight       = 10_000
	NominalWeight   = 100
	HealthyPermille = 1000

	MaxNodes      = 10_000
	MaxPins       = 65_536
	MaxJoinTokens = 1024    // expired tokens do not count toward this limit
	MaxRevoked    = 100_000 // revoked credentials of tenants; the oldest is forgotten first
	MaxTransfers  = 20_000
	MaxAnswers    = 1024 // number of results cached by idempotency key; the oldest is evicted first
	MaxTicketKeys = 8

	MaxTenants         = 10_000   // includes the tombstones of removed tenants
	MaxTenantBytes     = 64 << 10 // size of one tenant's document
	MaxAllTenantsBytes = 32 << 20 // total size of the documents
	TenantSaltBytes    = 16

	MaxSettingsRecords     = 4096
	MaxSettingsRecordBytes = 2 << 20
	MaxAllSettingsBytes    = 48 << 20 // total size of the records

	MaxRegionsBytes = 256 << 10 // size of the links to other regions and the invitations

	MaxPointsPerWeight100 = 10_000
	// Upper limit of RingConfig.max_points; a ring of this size uses 96 MB on every node.
	MaxPointsLimit        = 4_000_000
	MinBoundedLoadPercent = 101
	MaxBoundedLoadPercent = 1000
	MaxRate               = 1_000_000 // highest rate of a drain or rebalance, in sessions per second

	MaxKeyBytes            = 256 // length of the key (tenant/session) of a pinned session
	MaxURLBytes            = 512
	MaxAddrBytes           = 320 // enough for a 253-byte host name, a port and an IPv6 zone
	MaxTextBytes           = 256 // length of the zone, program and reason fields
	MaxIdempotencyKeyBytes = 64
	JoinTokenHashBytes     = 32 // size of a SHA-256 hash
	MaxWrappedKeyBytes     = 256
)

// Defaults for zero values in RingConfig. To change a default, you must also increment
// CommandSet.
const (
	DefaultPointsPerWeight100 = 160
	DefaultMaxPoints          = 1_000_000
	DefaultBoundedLoadPercent = 125
)

// Defaults for zero values in HealthPolicy.
const (
	DefaultSuspectAfter     = 3
	DefaultHeartbeatMS      = 1000
	DefaultStepUpMS         = 30_000
	DefaultDeadbandPermille = 80
	DefaultFreezePermille   = 333
)
