name: operator-leaves
about: The laptop goes offline permanently as soon as it is safe to leave; the swarm completes the rollout.
seed: 26
duration: 15m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 30%}
story:
  - {after: joined, ship: {version: "1.1", waves: [30%, 100%], prefetch: all}}
  - {after: safe-to-leave 1.1, leave: operator}
expect: {active: "1.1", converge_within: 14m, seed_sends: 1.2, safe_to_leave_within: 3m}
