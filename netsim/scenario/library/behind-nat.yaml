name: behind-nat
about: The laptop and a third of the robots are behind NAT; the rollout completes, an idle hour brings no warning, and a freeze reaches all robots.
seed: 151
duration: 72m
to_the_end: true
world:
  record_warnings: true
  sites: [{name: home, nat: true, rate: 20Mbit/s, round_trip: 30ms}]
fleet:
  - {name: cart, count: 8}
  - {name: rover, count: 4, radio: lte, nat: true}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 2MiB}
story:
  - {after: joined + 1m, ship: {version: "1.1", waves: [50%, 100%]}}
  - {at: 70m, halt: inspection}
  - {at: 70m30s, clear: inspected}
faults:
  # The swarm is bootstrapped on the robots' network. Then the operator takes the laptop home.
  - {when: joined, pick: operator, relocate: {site: home}}
expect: {active: "1.1", converge_within: 10m, warnings: none, freeze_within: 5s}
