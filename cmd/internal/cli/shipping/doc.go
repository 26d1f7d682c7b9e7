// Package shipping takes a release from its build to its rollout: it signs and imports the release,
// and starts and follows the rollout. In a CI job it does so through a temporary node.
package shipping
