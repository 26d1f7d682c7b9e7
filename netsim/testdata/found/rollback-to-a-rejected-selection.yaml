name: rollback-to-a-rejected-selection
about: >
  During a partial rollout, an operator rolls one robot back from its previous selection. The robot then commits the new
  release, which the swarm rolls back. The robot stayed on it (converges-after-heal).
seed: 114253
duration: 17m43s
until_stable: true
world: {links: [{from: cart-4, to: all, rate: 5Mbit/s, queue: 64KiB}]}
fleet:
  - {name: cart, count: 4, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop, start: 2s}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB, behaviour: unhealthy-after 40s}
  - {version: "1.2", size: 8KiB, behaviour: unhealthy-after 40s}
  - {version: "1.3", size: 8KiB, behaviour: unhealthy-after 40s}
story:
  - at: 7m
    timeout: 45s
    ship: {version: "1.1", max_failures: 0, waves: [100%], only: robots but cart-4, soak: 2s, install_deadline: 2m}
  - {after: held 1.1, timeout: 45s, resume: approved}
  - after: trial 1.1
    timeout: 45s
    ship: {version: "1.2", max_failures: 2, waves: [100%], only: robots but cart-3, replace: true, install_deadline: 30s}
  - after: trial 1.2
    timeout: 45s
    ship: {version: "1.3", max_failures: 2, waves: [20%, 50%, 100%], only: model=mk1, replace: true, install_deadline: 2m}
  - {after: done 1.3, timeout: 45s, rollback: {only: cart-1}}
