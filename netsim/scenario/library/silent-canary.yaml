name: silent-canary
about: Every possible canary is compromised and never activates the release; the stage retries several times, and then the rollout is held with a reason.
seed: 48
duration: 16m
fleet: [{name: cart, count: 7}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {after: joined + 2s, ship: {version: "1.1", waves: [50%, 100%], install_deadline: 1m, silence_deadline: 90s}}
faults:
  - {when: joined, for: 12m, pick: robots but voters, lie: {how: stall}}
expect: {holds: no progress for}
