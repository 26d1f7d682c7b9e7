package node

import (
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/osnet"
)

// The types and constants of the API are defined in the internal packages that use them, which also
// document their fields.

// Network types; see Config.Network. Network is the interface, and OSNetwork its default
// implementation. MobileNetwork and LocalNetwork are optional extensions, for address changes and
// for the discovery of nearby members.
type (
	LocalNetwork  = model.LocalNetwork
	MobileNetwork = model.MobileNetwork
	Neighbour     = model.Neighbour
	Network       = model.Network
	OSNetwork     = osnet.OSNetwork
)

// The results of Node.Status, Node.Nodes, Node.Releases, Node.Rollouts, Node.Explain and
// Node.Events, and their parts. The local API serves them as JSON.
type (
	ComponentView     = model.ComponentView
	Condition         = model.Condition
	CongestionControl = model.CongestionControl
	CongestionReason  = model.CongestionReason
	Departure         = model.Departure
	Event             = model.Event
	Explanation       = model.Explanation
	GateView          = model.GateView
	LeaseView         = model.LeaseView
	LevelView         = model.LevelView
	LevelWait         = model.LevelWait
	LinkRate          = model.LinkRate
	MemberCounts      = model.MemberCounts
	MirroredImage     = model.MirroredImage
	NodeView          = model.NodeView
	Nodes             = model.Nodes
	OrderView         = model.OrderView
	PeerFaults        = model.PeerFaults
	PlanTransfer      = model.PlanTransfer
	ProgramState      = model.ProgramState
	Quorum            = model.Quorum
	ReleaseName       = model.ReleaseName
	ReleaseView       = model.ReleaseView
	Releases          = model.Releases
	ReportView        = model.ReportView
	RolloutCounts     = model.RolloutCounts
	RolloutDetail     = model.RolloutDetail
	RolloutView       = model.RolloutView
	Rollouts          = model.Rollouts
	RunsOn            = model.RunsOn
	Seed              = model.Seed
	SelectionView     = model.SelectionView
	Self              = model.Self
	SigningView       = model.SigningView
	Status            = model.Status
	SwarmComponent    = model.SwarmComponent
	Transfer          = model.Transfer
	TrustView         = model.TrustView
	Voter             = model.Voter
	Wait              = model.Wait
	Warning           = model.Warning
)

// The requests of Node.SetGate and Node.SetProgram.
type (
	GateRequest    = model.GateRequest
	ProgramRequest = model.ProgramRequest
)

// The request and result types of Node.Conditions and Node.SetConditions.
type (
	ConditionView     = model.ConditionView
	Conditions        = model.Conditions
	ConditionsRequest = model.ConditionsRequest
)

// Halting is the result of Node.Halt: it lists the members that have received a freeze token.
type (
	Halting = model.Halting
)

// Reached is the result of Node.Reach.
type (
	Reached = model.Reached
)

// Types for administering a swarm: invites, publications, revoking and replacing members, restoring
// an operator's node (Heir), and key rotation (Handover, Successors, Succession).
type (
	Handover       = model.Handover
	Heir           = model.Heir
	InviteRequest  = model.InviteRequest
	Publication    = model.Publication
	ReplaceRequest = model.ReplaceRequest
	Replacement    = model.Replacement
	Revocation     = model.Revocation
	Succession     = model.Succession
	Successors     = model.Successors
	VotersChange   = model.VotersChange
	VotersRequest  = model.VotersRequest
)

// Types for local images: importing, exporting, listing, verifying and removing them, delta packs,
// and the progress of these operations (Work).
type (
	CheckedImage = model.CheckedImage
	Collected    = model.Collected
	Import       = model.Import
	PackView     = model.PackView
	Packs        = model.Packs
	StoreCheck   = model.StoreCheck
	StoreView    = model.StoreView
	StoredImage  = model.StoredImage
	Watermark    = model.Watermark
	Work         = model.Work
	Works        = model.Works
)

// Types for the system packages of robots.
type (
	MemberPackages   = model.MemberPackages
	PackagesRequest  = model.PackagesRequest
	PackagesResponse = model.PackagesResponse
	ReleasePackages  = model.ReleasePackages
)

// Diagnostic types: rollout progress (Course), diagnostic bundles (Evidence), facts, links, logs,
// metrics and their configuration (Measure), a member's local details (Own), and disk space checks
// (Room).
type (
	Course          = model.Course
	CourseMetric    = model.CourseMetric
	CourseStage     = model.CourseStage
	EvidencePiece   = model.EvidencePiece
	EvidenceRequest = model.EvidenceRequest
	Facts           = model.Facts
	Link            = model.Link
	Links           = model.Links
	LogLine         = model.LogLine
	LogPage         = model.LogPage
	Logs            = model.Logs
	LogsRequest     = model.LogsRequest
	Measure         = model.Measure
	MetricDay       = model.MetricDay
	MetricTrouble   = model.MetricTrouble
	MetricView      = model.MetricView
	MetricsView     = model.MetricsView
	OwnLink         = model.OwnLink
	OwnProbe        = model.OwnProbe
	OwnProgram      = model.OwnProgram
	OwnView         = model.OwnView
	PiecesView      = model.PiecesView
	RobotRoom       = model.RobotRoom
	Room            = model.Room
)

// Download conditions, the values of CongestionReason, the schema names of JSON documents, limits
// and defaults. The package that defines a constant documents it.
const (
	Charging              = model.Charging
	CollectedSchema       = model.CollectedSchema
	ConditionsSchema      = model.ConditionsSchema
	CongestionDenied      = model.CongestionDenied
	CongestionFailed      = model.CongestionFailed
	CongestionMissing     = model.CongestionMissing
	CongestionUnsupported = model.CongestionUnsupported
	DepartureSchema       = model.DepartureSchema
	ExplainSchema         = model.ExplainSchema
	GateSchema            = model.GateSchema
	Idle                  = model.Idle
	LinksSchema           = model.LinksSchema
	NodesSchema           = model.NodesSchema
	PacksSchema           = model.PacksSchema
	ReachSchema           = model.ReachSchema
	ReleasesSchema        = model.ReleasesSchema
	RolloutDetailSchema   = model.RolloutDetailSchema
	RolloutsSchema        = model.RolloutsSchema
	RoomSchema            = model.RoomSchema
	StatusSchema          = model.StatusSchema
	Still                 = model.Still
	StoreCheckSchema      = model.StoreCheckSchema
	StoreSchema           = model.StoreSchema
	WorksSchema           = model.WorksSchema

	CourseSchema   = model.CourseSchema
	EvidenceSchema = model.EvidenceSchema
	FactsSchema    = model.FactsSchema
	LogsSchema     = model.LogsSchema
	MaxOwnLinks    = model.MaxOwnLinks
	MaxPieceParts  = model.MaxPieceParts
	MetricsSchema  = model.MetricsSchema
	OwnSchema      = model.OwnSchema

	DefaultInviteLife   = model.DefaultInviteLife
	MaxInviteLife       = model.MaxInviteLife
	MaxPublicationBytes = model.MaxPublicationBytes
	ReplacementSchema   = model.ReplacementSchema
	VotersChangeSchema  = model.VotersChangeSchema

	DefaultProfile = cluster.DefaultProfile
	SpareLabel     = cluster.SpareLabel
)

// AllConditions lists the known conditions.
var AllConditions = model.AllConditions

type (
	// A RollbackDelivery lists the members that have received a rollback without a quorum.
	RollbackDelivery = model.RollbackDelivery
	// A DiscardedDecision was lost when split histories joined.
	DiscardedDecision = model.DiscardedDecision
	// Knowledge is the result of Node.CatchUp.
	Knowledge = model.Knowledge
	// A PendingRollback is a rollback that the voters have yet to record.
	PendingRollback = model.PendingRollback
)

// InterfaceNetwork is an optional extension of Network that describes the machine's interfaces.
type (
	Interface        = model.Interface
	InterfaceKind    = model.InterfaceKind
	InterfaceNetwork = model.InterfaceNetwork
)

// The values of InterfaceKind.
const (
	InterfaceCellular = model.InterfaceCellular
	InterfaceTunnel   = model.InterfaceTunnel
	InterfaceWired    = model.InterfaceWired
	InterfaceWireless = model.InterfaceWireless
)
