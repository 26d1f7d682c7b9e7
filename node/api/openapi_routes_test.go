package api

import (
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/join"
)

// A route is what openapi.yaml says of one. in and out are a value of the body's type, octets, or for out streamed.
type route struct {
	pattern, id, summary, text string
	params                     []param
	in                         any
	example                    string // of in, if that is JSON
	out                        any
}

// A param is in the path if the pattern names it, in the header if it has a capital, else in the query.
type param struct {
	name, kind, text string
	enum             []string
}

// octets are bytes as they are, and what they hold.
type octets string

// streamed are the types of server-sent events, by their names.
type streamed object

var (
	aMember    = []param{{name: "id", kind: "string", text: "The member's name."}}
	aRollout   = []param{{name: "id", kind: "integer", text: "The rollout's number."}}
	aRelease   = []param{{name: "component", kind: "string", text: "The component; `app` unless a release names another."}, {name: "version", kind: "string", text: "The release's version."}}
	ofOperator = " Only on an operator's node."
)

const eventsText = `What has happened, oldest first, then what happens. Each event has its number as ` + "`id`" + `; numbers rise by one. Without a position the
stream begins as far back as the node remembers. To resume, send the last number seen, as an EventSource does by itself.

An event named ` + "`gap`" + `, which has no id, says that numbers are missing before the next event: the node does not remember them. If its ` + "`to`" + ` is 0,
the history has begun anew and the stream starts over, with lower numbers. A comment comes every 15 seconds. A reader that takes nothing for
10 seconds while there is something to send is cut off, and may resume.`

var lookRoutes = []route{
	{pattern: "GET /v1/status", id: "getStatus", summary: "The swarm as this node sees it", out: node.Status{},
		text: "With warnings and what to do about them. It answers before the node has joined, too."},
	{pattern: "GET /v1/health", id: "getHealth", summary: "Whether this node works", out: Health{},
		text: "200 if the node answers itself within two seconds, else 503 with the same document."},
	{pattern: "GET /v1/nodes", id: "listNodes", summary: "All members", out: node.Nodes{},
		text: "Who belongs to the swarm, who is there, and what each has reported. Deciding robots and operators' nodes hear all reports, others only their own."},
	{pattern: "GET /v1/nodes/{id}", id: "getNode", summary: "One member", params: aMember, out: nodeDoc{}, text: "As in the list of all members."},
	{pattern: "GET /v1/nodes/{id}/own", id: "getOwnView", summary: "What only a member itself knows", params: aMember, out: node.OwnView{},
		text: "The member is asked now, for about a kilobyte: links, pieces, probes, update lock, disk and newest metrics. Why a probe fails is told to who may have its logs. " +
			"The problem `partly` says that it does not answer, `refused` that it runs an older Starling."},
	{pattern: "GET /v1/nodes/{id}/links", id: "getLinks", summary: "Round trip, loss and throughput of a member's links", params: aMember, out: node.Links{},
		text: "The node requests the measurements from the member and waits up to five seconds. " +
			"If the member does not respond or runs an older version, the response has only this node's measurement, and the reason in `unavailable`."},
	{pattern: "GET /v1/releases", id: "listReleases", summary: "Releases that the owner has signed", out: node.Releases{}, text: "Of all components."},
	{pattern: "GET /v1/releases/{component}/{version}/bundle", id: "exportRelease", summary: "A release as a .star file", out: octets("A .star file."),
		params: append(aRelease[:2:2], param{name: "packs", kind: "boolean", text: "With the packs that lead to it; false unless given."}),
		text:   "If it breaks off, fewer bytes come than Content-Length has promised."},
	{pattern: "GET /v1/rollouts", id: "listRollouts", summary: "Rollouts", out: node.Rollouts{}, text: "Of one that is over, only what this node's history has may be known."},
	{pattern: "GET /v1/rollouts/{id}", id: "getRollout", summary: "One rollout and its history", params: aRollout, out: node.RolloutDetail{},
		text: "With the events that this node remembers of it."},
	{pattern: "GET /v1/rollouts/{id}/course", id: "getCourse", summary: "The stages of a rollout", params: aRollout, out: node.Course{},
		text: "Robots and checks of each stage, and what the metrics have shown, as a deciding robot has them. Those keep the newest rollout and unfinished ones; of others the answer is 404."},
	{pattern: "GET /v1/explain", id: "explain", summary: "Why a rollout or a robot stands as it does", out: node.Explanation{},
		params: []param{{name: "node", kind: "string", text: "A member's name; without it, the last rollout."}}, text: "In sentences, with the next command."},
	{pattern: "GET /v1/alerts", id: "listAlerts", summary: "Alerts that are on", out: Alerts{},
		text: "And how their messages get out. A node that is part of another program raises none, and refuses."},
	{pattern: "GET /v1/metrics", id: "getMetrics", summary: "Metrics, facts and breached thresholds", out: node.MetricsView{}, text: "Another member is asked now.",
		params: []param{{name: "node", kind: "string", text: "A member's name; without it, this machine."}, {name: "day", kind: "boolean", text: "Also the last 24 hours of each metric."}}},
	{pattern: "GET /v1/facts", id: "listFacts", summary: "System, kernel, drivers and firmware of robots", out: node.Facts{}, text: "Of all that answer within four seconds."},
	{pattern: "GET /v1/store", id: "getStore", summary: "Cached images", out: node.StoreView{}, text: "The images beside the slots, and why each is needed."},
	{pattern: "GET /v1/work", id: "listWork", summary: "Work that somebody waits for", out: node.Works{}, text: "How far this node is with imports, packs and checks, the oldest first."},
	{pattern: "POST /v1/room", id: "askRoom", summary: "Which robots have room for a release", in: octets("The release's document, signed or not."), out: node.Room{},
		text: "It changes nothing. Who does not answer within four seconds is left out."},
	{pattern: "GET /v1/gate", id: "getLock", summary: "The update lock", out: node.GateView{}, text: "Whether this robot may switch a component now, and who says so.",
		params: []param{{name: "component", kind: "string", text: "May be left out where there is only one."}}},
	{pattern: "GET /v1/conditions", id: "getConditions", summary: "What must hold for images to be fetched", out: node.Conditions{}, text: "And whether it does now."},
	{pattern: "GET /v1/events", id: "streamEvents", summary: "Events, as a stream that resumes", text: eventsText, out: streamed{{"message", node.Event{}}, {"gap", Gap{}}},
		params: []param{
			{name: "since", kind: "integer", text: "Send the events after this number."},
			{name: "Last-Event-ID", kind: "integer", text: "The same; it counts before `since`."},
		}},
	{pattern: "GET /v1/watch", id: "streamStatus", summary: "A whole status whenever it changes", out: streamed{{"message", node.Status{}}},
		text: "One at once, then at most four a second, and at least one in about ten seconds. Events have no id, and there are no gaps: each takes the place of all before."},
	{pattern: "GET /v1/trust", id: "getTrust", summary: "What the owner has signed", out: octets("Trust metadata."), text: "The newest that this node has verified."},
	{pattern: "GET /v1/roster", id: "getRoster", summary: "The signed list of members", out: octets("A roster in its envelope."), text: "The newest that this node has verified."},
	{pattern: "GET /v1/documents/{kind}/{digest}", id: "getDocument", summary: "A document by its digest", out: octets("The document."),
		text: "From here or from another member. It is what the digest names, and not verified otherwise.",
		params: []param{
			{name: "kind", kind: "string", text: "What it is.", enum: []string{"plan", "report", "roster", "trust", "release", "manifest", "delta", "provenance"}},
			{name: "digest", kind: "string", text: "Its SHA-256, as other answers name it."},
		}},
}

var machineRoutes = []route{
	{pattern: "POST /v1/gate", id: "setLock", summary: "Permit, hold or release the update lock", out: node.GateView{},
		in: node.GateRequest{}, example: `{"action": "permit", "owner": "mission", "seconds": 120}`,
		text: "A word counts for its seconds, at most a day. Each user of the socket's group has owners of its own."},
	{pattern: "POST /v1/conditions", id: "setConditions", summary: "Say how the robot is", out: node.Conditions{},
		in: node.ConditionsRequest{}, example: `{"words": {"charging": true}, "seconds": 60}`, text: "Images are fetched only while the conditions hold that robot.yaml and the plan name."},
	{pattern: "POST /v1/metrics", id: "recordMetrics", summary: "Record values of metrics", out: Outcome{},
		in: measured{}, example: `{"values": {"path_error_m": 0.12}}`, text: "As measured now. A null is passed over."},
	{pattern: "POST /v1/program", id: "setProgram", summary: "Stop the program, or start it", out: node.ComponentView{},
		in: node.ProgramRequest{}, example: `{"action": "stop"}`, text: "One that was stopped stays so until it is started or the machine is booted."},
	{pattern: "POST /v1/rollback", id: "rollBack", summary: "Go back to the last committed slot", out: node.ComponentView{},
		in: rollbackRequest{}, example: `{"reason": "it veers to the left"}`, text: "This robot alone; it needs no key and no network."},
	{pattern: "POST /v1/import", id: "importRelease", summary: "Take the images of a .star file", out: Imported{},
		in: importRequest{}, example: `{"path": "/media/stick/app-1.4.2.star"}`, text: "The node reads the file itself, and then serves its images. `GET /v1/work` says how far it is."},
	{pattern: "POST /v1/store/verify", id: "verifyStore", summary: "Read every byte of every image", out: node.StoreCheck{}, text: "What is damaged is not served any more."},
	{pattern: "POST /v1/store/gc", id: "collectStore", summary: "Remove images that nobody needs", out: node.Collected{},
		in: collectRequest{}, example: `{"dry_run": true}`, text: "With `dry_run` it only says which."},
	{pattern: "POST /v1/releases/{component}/{version}/rm", id: "removeRelease", summary: "Remove the images of a release", params: aRelease, out: node.Collected{},
		text: "It stays signed, and can be imported again. Refused for one that the swarm runs, goes to or may go back to."},
	{pattern: "POST /v1/logs", id: "readLogs", summary: "A page of logs", out: node.Logs{}, in: node.LogsRequest{}, example: `{"lines": 50}`,
		text: "Of this machine, or on an operator's node of any member. It changes nothing; it is no GET, for logs may hold secrets. Go on with the answer's cursors."},
	{pattern: "POST /v1/preserve", id: "readEvidence", summary: "A piece of all that a machine knows of itself", out: node.EvidencePiece{},
		in: node.EvidenceRequest{}, example: `{"id": "5f1c9a7e3b2d4c68", "offset": 0, "bytes": 65536}`,
		text: "For `starling preserve`; an operator's node may ask any member. The Go package `evidence` reads the pieces."},
	{pattern: "POST /v1/audit", id: "readAudit", summary: "A page of an audit", out: audit.Page{}, in: audit.Request{}, example: `{"at_ms": 1780489920000}`,
		text: "An operator's node may ask any member. Nothing in it is verified; the Go package `audit` reads the pages."},
	{pattern: "POST /v1/alerts/test", id: "testAlerts", summary: "Send a test message by each way of alerts", out: AlertTest{}, text: "Each is tried once."},
	{pattern: "POST /v1/reach", id: "reach", summary: "Ask a member at an address who is there", out: node.Reached{},
		in: reachRequest{}, example: `{"address": "192.0.2.7"}`, text: "One is enough to find everybody."},
}

var swarmRoutes = []route{
	{pattern: "POST /v1/decisions", id: "decide", summary: "Start, pause, resume or take back a rollout", out: Outcome{},
		in: octets("An encoded `rollout.Decision` that carries an operator's signed intent."), text: "It answers when the deciding robots have applied it, within a minute."},
	{pattern: "POST /v1/halt", id: "freeze", summary: "Freeze all updates, or end that", out: node.Halting{},
		in: octets("A signed `halt.Token` in its envelope."), text: "It needs no quorum. The answer says who has it."},
	{pattern: "POST /v1/trust", id: "publishTrust", summary: "Publish new trust metadata", out: Outcome{}, in: octets("An encoded `trust.Bundle`."),
		text: "If the deciding robots do not have it within ten seconds, it is kept and published later: see `published`."},
	{pattern: "POST /v1/publish", id: "publish", summary: "Publish what an operator has signed elsewhere", out: Outcome{}, in: octets("An encoded `node.Publication`."),
		text: "It answers when this node goes by it, within a minute."},
	{pattern: "POST /v1/succession", id: "succeed", summary: "Take an operator's key out", out: Outcome{}, in: octets("An encoded `node.Succession`."),
		text: "Signed by the owner; it needs no quorum. Refused if the swarm has decided something since."},
	{pattern: "POST /v1/invites", id: "invite", summary: "Make an invite", out: join.Invite{},
		in: node.InviteRequest{}, example: `{"labels": {"model": "mk1"}, "uses": 10}`, text: "The answer is a secret: it lets robots in." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/labels", id: "setLabels", summary: "Change labels of a member", params: aMember, out: Outcome{},
		in: labelsRequest{}, example: `{"labels": {"site": "north"}}`, text: "Its platform is the robot's own word, and stays." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/revoke", id: "revoke", summary: "Take a member out for good", params: aMember, out: node.Revocation{},
		text: "The gossip key changes with it." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/replace", id: "replace", summary: "Give a member's name to a new computer", params: aMember, out: node.Replacement{},
		in: node.ReplaceRequest{}, example: `{"seconds": 86400}`, text: "The member is revoked, and the answer has the invite for the new one." + ofOperator},
	{pattern: "POST /v1/begin", id: "begin", summary: "Start the swarm with fewer deciding robots, or anew", out: Outcome{},
		in: beginRequest{}, example: `{"voters": 2}`, text: "With four robots that may decide, a swarm starts by itself." + ofOperator},
	{pattern: "POST /v1/packs", id: "makePacks", summary: "Make the packs from one release to another", out: node.Packs{}, in: packRequest{},
		text: "Both releases must be served here." + ofOperator},
	{pattern: "POST /v1/level", id: "raiseLevel", summary: "Ask for the next feature level", out: Outcome{},
		in: levelRequest{}, example: `{"level": 4}`, text: "There is no way back: older builds cannot take part afterwards." + ofOperator},
	{pattern: "POST /v1/handover", id: "handOver", summary: "What another laptop needs to take over", out: octets("An encoded `node.Handover`."),
		text: "For `starling key backup`. The answer is a secret." + ofOperator},
	{pattern: "POST /v1/operator-key", id: "setOperatorKey", summary: "Sign with another key from now on", out: Outcome{},
		in: octets("An Ed25519 private key of 64 bytes."), text: "For `starling key rotate`. The key must count already." + ofOperator},
}
