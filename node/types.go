package node

import (
	"time"

	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/osnet"
)

// The requests and results of the methods of Node, and their parts. Package node/model documents their
// fields and methods, as in "go doc github.com/starling-swarm/starling/node/model Status".
type (
	Assessment        = model.Assessment
	CheckedImage      = model.CheckedImage
	Checkup           = model.Checkup
	CheckupMachine    = model.CheckupMachine
	CheckupMember     = model.CheckupMember
	CheckupPath       = model.CheckupPath
	CheckupPorts      = model.CheckupPorts
	CheckupResult     = model.CheckupResult
	Collected         = model.Collected
	ComponentView     = model.ComponentView
	Condition         = model.Condition
	ConditionView     = model.ConditionView
	Conditions        = model.Conditions
	ConditionsRequest = model.ConditionsRequest
	CongestionControl = model.CongestionControl
	CongestionReason  = model.CongestionReason
	Course            = model.Course
	CourseMetric      = model.CourseMetric
	CourseStage       = model.CourseStage
	Delivery          = model.Delivery
	Departure         = model.Departure
	DiscardedDecision = model.DiscardedDecision
	Event             = model.Event
	EvidencePiece     = model.EvidencePiece
	EvidenceRequest   = model.EvidenceRequest
	Explanation       = model.Explanation
	ExplanationCode   = model.ExplanationCode
	Facts             = model.Facts
	GateRequest       = model.GateRequest
	GateView          = model.GateView
	Halting           = model.Halting
	Handover          = model.Handover
	Health            = model.Health
	HealthProblem     = model.HealthProblem
	Heir              = model.Heir
	Import            = model.Import
	InviteRequest     = model.InviteRequest
	Knowledge         = model.Knowledge
	LeaseView         = model.LeaseView
	LevelView         = model.LevelView
	LevelWait         = model.LevelWait
	Link              = model.Link
	LinkRate          = model.LinkRate
	Links             = model.Links
	LogLine           = model.LogLine
	LogPage           = model.LogPage
	Logs              = model.Logs
	LogsRequest       = model.LogsRequest
	Measure           = model.Measure
	MemberCounts      = model.MemberCounts
	MemberHealth      = model.MemberHealth
	MemberPackages    = model.MemberPackages
	MetricDay         = model.MetricDay
	MetricTrouble     = model.MetricTrouble
	MetricView        = model.MetricView
	MetricsView       = model.MetricsView
	MirroredImage     = model.MirroredImage
	NodeView          = model.NodeView
	Nodes             = model.Nodes
	OrderView         = model.OrderView
	OwnLink           = model.OwnLink
	OwnProbe          = model.OwnProbe
	OwnProgram        = model.OwnProgram
	OwnView           = model.OwnView
	PackView          = model.PackView
	PackagesRequest   = model.PackagesRequest
	PackagesResponse  = model.PackagesResponse
	Packs             = model.Packs
	PeerFaults        = model.PeerFaults
	PendingRollback   = model.PendingRollback
	PiecesView        = model.PiecesView
	PlanTransfer      = model.PlanTransfer
	Presence          = model.Presence
	ProgramRequest    = model.ProgramRequest
	ProgramResult     = model.ProgramResult
	ProgramState      = model.ProgramState
	ProgramTicket     = model.ProgramTicket
	ProgramVariables  = model.ProgramVariables
	Publication       = model.Publication
	Quorum            = model.Quorum
	Reached           = model.Reached
	ReleaseName       = model.ReleaseName
	ReleasePackages   = model.ReleasePackages
	ReleaseView       = model.ReleaseView
	Releases          = model.Releases
	ReplaceRequest    = model.ReplaceRequest
	Replacement       = model.Replacement
	ReportView        = model.ReportView
	RetryComponent    = model.RetryComponent
	RetryState        = model.RetryState
	RetryStatus       = model.RetryStatus
	Revocation        = model.Revocation
	RobotRoom         = model.RobotRoom
	RobotState        = model.RobotState
	RollbackDelivery  = model.RollbackDelivery
	RolloutCounts     = model.RolloutCounts
	RolloutDetail     = model.RolloutDetail
	RolloutView       = model.RolloutView
	Rollouts          = model.Rollouts
	Room              = model.Room
	RunsOn            = model.RunsOn
	Seed              = model.Seed
	SelectionView     = model.SelectionView
	Self              = model.Self
	SigningView       = model.SigningView
	Status            = model.Status
	StoreCheck        = model.StoreCheck
	StoreView         = model.StoreView
	StoredImage       = model.StoredImage
	Subject           = model.Subject
	Succession        = model.Succession
	Successors        = model.Successors
	SwarmComponent    = model.SwarmComponent
	Target            = model.Target
	Transfer          = model.Transfer
	TrustView         = model.TrustView
	Variables         = model.Variables
	Verdict           = model.Verdict
	Visitor           = model.Visitor
	Voter             = model.Voter
	VotersChange      = model.VotersChange
	VotersRequest     = model.VotersRequest
	Wait              = model.Wait
	Warning           = model.Warning
	Watermark         = model.Watermark
	Work              = model.Work
	Works             = model.Works
)

// The types for Config.Network. Package node/model documents the interfaces, and package node/osnet
// documents OSNetwork, the default implementation.
type (
	Interface        = model.Interface
	InterfaceKind    = model.InterfaceKind
	InterfaceNetwork = model.InterfaceNetwork
	LocalNetwork     = model.LocalNetwork
	MobileNetwork    = model.MobileNetwork
	Neighbour        = model.Neighbour
	Network          = model.Network
	OSNetwork        = osnet.OSNetwork
)

// The values of fields, the schema names of JSON documents, limits and defaults. Package node/model
// documents them.
const (
	Charging              = model.Charging
	CheckupNoRoute        = model.CheckupNoRoute
	CheckupOK             = model.CheckupOK
	CheckupRateLimited    = model.CheckupRateLimited
	CheckupRefused        = model.CheckupRefused
	CheckupSchema         = model.CheckupSchema
	CheckupTimeout        = model.CheckupTimeout
	CheckupUnsupported    = model.CheckupUnsupported
	CheckupWrongKey       = model.CheckupWrongKey
	CollectedSchema       = model.CollectedSchema
	ConditionsSchema      = model.ConditionsSchema
	CongestionDenied      = model.CongestionDenied
	CongestionFailed      = model.CongestionFailed
	CongestionMissing     = model.CongestionMissing
	CongestionUnsupported = model.CongestionUnsupported
	CourseSchema          = model.CourseSchema
	DefaultInviteLife     = model.DefaultInviteLife
	DeliverySchema        = model.DeliverySchema
	DepartureSchema       = model.DepartureSchema
	EvidenceSchema        = model.EvidenceSchema
	ExplainAlarm          = model.ExplainAlarm
	ExplainArmed          = model.ExplainArmed
	ExplainBatchNotOpen   = model.ExplainBatchNotOpen
	ExplainBlocked        = model.ExplainBlocked
	ExplainDeferred       = model.ExplainDeferred
	ExplainDownloadPaused = model.ExplainDownloadPaused
	ExplainDownloading    = model.ExplainDownloading
	ExplainFailed         = model.ExplainFailed
	ExplainFrozen         = model.ExplainFrozen
	ExplainGathering      = model.ExplainGathering
	ExplainLocked         = model.ExplainLocked
	ExplainNoComponent    = model.ExplainNoComponent
	ExplainNoProgram      = model.ExplainNoProgram
	ExplainNoQuorum       = model.ExplainNoQuorum
	ExplainNoReport       = model.ExplainNoReport
	ExplainNoRollout      = model.ExplainNoRollout
	ExplainNoUpgradePath  = model.ExplainNoUpgradePath
	ExplainNoVariant      = model.ExplainNoVariant
	ExplainNoVoters       = model.ExplainNoVoters
	ExplainNotJoined      = model.ExplainNotJoined
	ExplainPinned         = model.ExplainPinned
	ExplainRevoked        = model.ExplainRevoked
	ExplainRolledBack     = model.ExplainRolledBack
	ExplainRollingBack    = model.ExplainRollingBack
	ExplainSchema         = model.ExplainSchema
	ExplainShutDown       = model.ExplainShutDown
	ExplainStays          = model.ExplainStays
	ExplainStopped        = model.ExplainStopped
	ExplainTooOld         = model.ExplainTooOld
	ExplainTrial          = model.ExplainTrial
	ExplainUnhealthy      = model.ExplainUnhealthy
	ExplainUnknownRelease = model.ExplainUnknownRelease
	ExplainUnreachable    = model.ExplainUnreachable
	ExplainUpdating       = model.ExplainUpdating
	ExplainWindow         = model.ExplainWindow
	ExplainWindowUnusable = model.ExplainWindowUnusable
	FactsSchema           = model.FactsSchema
	GateSchema            = model.GateSchema
	HealthFailing         = model.HealthFailing
	HealthHealthy         = model.HealthHealthy
	HealthOffline         = model.HealthOffline
	HealthUnknown         = model.HealthUnknown
	HealthUpdating        = model.HealthUpdating
	HealthWarning         = model.HealthWarning
	Idle                  = model.Idle
	InterfaceCellular     = model.InterfaceCellular
	InterfaceTunnel       = model.InterfaceTunnel
	InterfaceWired        = model.InterfaceWired
	InterfaceWireless     = model.InterfaceWireless
	KnowledgeSchema       = model.KnowledgeSchema
	LinksSchema           = model.LinksSchema
	LogsSchema            = model.LogsSchema
	LongestInviteLife     = model.LongestInviteLife
	// Deprecated: this was the limit of earlier versions. Use LongestInviteLife.
	MaxInviteLife         = 30 * 24 * time.Hour
	MaxOwnLinks           = model.MaxOwnLinks
	MaxPieceParts         = model.MaxPieceParts
	MaxPublicationBytes   = model.MaxPublicationBytes
	MetricsSchema         = model.MetricsSchema
	NodesSchema           = model.NodesSchema
	OwnSchema             = model.OwnSchema
	PacksSchema           = model.PacksSchema
	PresenceNotResponding = model.PresenceNotResponding
	PresenceNotSeen       = model.PresenceNotSeen
	PresenceOffline       = model.PresenceOffline
	PresenceOnline        = model.PresenceOnline
	PresenceRevoked       = model.PresenceRevoked
	PresenceShutDown      = model.PresenceShutDown
	ProgramResultSchema   = model.ProgramResultSchema
	ProgramTicketSchema   = model.ProgramTicketSchema
	ReachSchema           = model.ReachSchema
	ReleasesSchema        = model.ReleasesSchema
	RepairPhase           = model.RepairPhase
	ReplacementSchema     = model.ReplacementSchema
	RetryCurrent          = model.RetryCurrent
	RetryFailed           = model.RetryFailed
	RetryRefused          = model.RetryRefused
	RetrySchema           = model.RetrySchema
	RetryUpdating         = model.RetryUpdating
	RetryWaiting          = model.RetryWaiting
	RolloutDetailSchema   = model.RolloutDetailSchema
	RolloutsSchema        = model.RolloutsSchema
	RoomSchema            = model.RoomSchema
	StatusSchema          = model.StatusSchema
	Still                 = model.Still
	StoreCheckSchema      = model.StoreCheckSchema
	StoreSchema           = model.StoreSchema
	VariablesSchema       = model.VariablesSchema
	VerdictCaveat         = model.VerdictCaveat
	VerdictHealthy        = model.VerdictHealthy
	VerdictProblem        = model.VerdictProblem
	VerdictResting        = model.VerdictResting
	VerdictUpdating       = model.VerdictUpdating
	VotersChangeSchema    = model.VotersChangeSchema
	WorksSchema           = model.WorksSchema
)

const (
	// DefaultProfile is the network profile of a node whose configuration selects none.
	DefaultProfile = cluster.DefaultProfile
	// SpareLabel marks a spare operator's node that is kept in a backup. The swarm never waits for its reports.
	SpareLabel = cluster.SpareLabel
)

// AllConditions lists the known conditions.
var AllConditions = model.AllConditions
