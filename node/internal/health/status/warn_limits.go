package status

import (
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/node/internal/health/forecast"
)

// The warnings in this file are about limits that a swarm approaches with time.

const upgradeHint = "update Starling on all members, and run: starling swarm upgrade"

func warnRenewal(c *localCheck) {
	next := "on the operator's laptop, run: starling bootstrap --renew"
	if levelOf(c.View) < feature.CarriedState { // a renewal would forget older blocked releases and the fallbacks
		next = upgradeHint + "; if this warning stays, run: starling bootstrap --renew"
	}
	c.warn(c.machine.RenewalDue != "", "renew", next, "%s", c.machine.RenewalDue)
}

func warnRootVersions(c *localCheck) {
	set := c.View.Trust
	if set == nil || c.View.Order == nil {
		return
	}
	now := c.View.Now()
	added, since := set.RootsSince(now.Add(-forecast.Window))
	u := forecast.Usage{
		What: "the number of root versions in the trust metadata", Effect: "keys can no longer be changed",
		Used: int64(set.Ref().Root), Limit: trust.MaxRootVersion,
		Added: int64(added), Period: now.Sub(since),
	}
	next := "change keys less often: each change of an owner, operator or release key adds a version"
	if levelOf(c.View) < feature.NewTrustFormats {
		u.Limit, next = int64(set.RootCapacity()), upgradeHint
	}
	if !u.Due() {
		all, recent, limit := set.OwnerChanges(since)
		u.What, u.Used, u.Added, u.Limit = "the number of changes of owners", int64(all), int64(recent), int64(limit)
		next = "change and rotate owner keys less often; for a signer that changes often, use: starling key add release"
	}
	c.warn(u.Due(), "root_versions", next, "%s", u)
}

func warnAuditLog(c *localCheck) {
	c.warn(c.machine.AuditShortage != "", "audit_log",
		"raise \"audit.size\" in this machine's configuration and restart the node, or free disk space; to accept the deletion, lower \"audit.keep\"",
		"%s", c.machine.AuditShortage)
}
