name: forged-gossip
about: A stolen robot spreads false failure notices, false health reports and stale swarm states; no single robot can stop or start a rollout.
seed: 24
duration: 15m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined + 5s, ship: {version: "1.1", install_deadline: 5m, canary_min: 3, canary_max_failures: 1, waves: [50%, 100%]}}
faults:
  - {when: joined, for: 5m, pick: cart-4, lie: {how: forged-membership, rate: 20%}}
  - {when: joined, for: 5m, pick: cart-5, lie: {how: forged-health}}
  - {when: joined, for: 5m, pick: cart-6, lie: {how: stale-certificate}}
expect: {active: "1.1", converge_within: 14m, left_behind: 3}
