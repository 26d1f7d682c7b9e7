name: first-install-without-quorum
about: >
  The swarm bootstraps with a voter that is off. The other voter never made its first install (converges-after-heal).
seed: 40287
duration: 1h10m
until_stable: true
world: {profile: narrow, sites: [{name: depot, mtu: 1380B, label: true}, {name: home, nat: true}]}
fleet:
  - {name: cart, count: 3, model: mk1, labels: {zone: a}, radio: wifi}
  - {name: tug, model: mk2, labels: {zone: a}, site: home}
operators:
  - {name: laptop, site: depot}
metrics:
  - {name: error_m, every: 2s}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB}
story:
  - after: joined + 5s
    timeout: 4m
    ship:
      version: "1.1"
      brief: true
      canary: 0%
      canary_min: 0
      waves: [100%]
      metrics: error_m=+10%
      batch: 50%
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      prefetch: stage
  - {after: armed 1.1 + 1s, timeout: 4m, voters: {pick: random 2}}
  - {after: armed 1.1 + 1s, timeout: 4m, rollback: {reason: wrong}}
  - {after: wave 1.1, timeout: 4m, skip: cohort}
faults:
  - from: 40s
    every: 25s
    times: 3
    for: 3s
    pick: random 1 of followers
    garble: {rate: 20%, to: leader, direction: out}
  - {from: 15s, every: 25s, times: 8, pick: random 1 of followers, crash: {}}
  - {from: 15s, every: 25s, times: 3, pick: cart-3, crash: {}}
  - {from: 15s, every: 25s, jitter: 5s, times: 3, for: 15s, pick: cart-2, relocate: {}}
  - {when: wave 1.1 + 5s, timeout: 2m, move_voters: {count: 2}}
