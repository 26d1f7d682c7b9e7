name: ship-from-ci
about: A CI job behind NAT starts the operator's node, ships, and exits as soon as that is safe; the rollout completes without it.
seed: 157
duration: 20m
world:
  sites: [{name: runner, nat: true, rate: 20Mbit/s, round_trip: 40ms}]
fleet: [{name: cart, count: 8}]
base: {count: 1}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 4MiB}
story:
  # The swarm is bootstrapped on the robots' network. The node's next start is in the CI job.
  - {after: joined, leave: operator}
  - {at: 4m, return: operator}
  - {ship: {version: "1.1", soak: 30s}}
  - {after: safe-to-leave 1.1, leave: operator}
faults:
  - {at: 3m, pick: operator, relocate: {site: runner}}
expect: {active: "1.1", safe_to_leave_within: 1m, link_copies: 1.5}
