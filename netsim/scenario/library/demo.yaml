name: demo
about: A good release is rolled out while the operator's node, a robot and the leader are killed; then a bad release is rolled back.
seed: 1
duration: 15m
world: {profile: local}
fleet:
  - {name: cart, count: 6, model: mk1}
  - {name: arm, count: 6, model: mk2}
releases:
  - {version: "1.0", size: 3MiB, variants: [{model: mk1}, {model: mk2}]}
  - {version: "1.1", size: 3MiB, shared: 50%, variants: [{model: mk1}, {model: mk2}]}
  - {version: "1.2", size: 3MiB, shared: 50%, behaviour: unhealthy-after 2s, variants: [{model: mk1}, {model: mk2}]}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 10%, canary_min: 2, soak: 5s, waves: [50%, 100%]}}
  - {after: done 1.1, ship: {version: "1.2", install_deadline: 5m, canary: 10%, canary_min: 2, soak: 5s, waves: [50%, 100%]}}
faults:
  # The laptop goes offline as soon as it is safe to leave, and returns for the next release.
  - {when: safe-to-leave 1.1, for: 90s, pick: operator, switch_off: {silent: true}}
  - {when: fetching 1.1, pick: random 1 of phase=fetching, crash: {restart: 5s}}
  - {when: wave 1.1, pick: leader, crash: {restart: 20s}}
  # Downloads are slowed to the speed of a mesh, so that a fault can interrupt a download.
  - {from: 0s, pick: robots, bandwidth: {factor: 1.68%}}
expect:
  active: "1.1"
  reverted: "1.2"
  converge_within: 12m
  max_out_of_service: 4
