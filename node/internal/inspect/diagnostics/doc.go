// Package diagnostics serves the queries with which people inspect a swarm, and sends them to other
// members. Metrics covers measurements, Inspector the state of a member, Rollouts the voters' details
// of a rollout, and Records logs, audit records and evidence.
package diagnostics
