name: new-voters-lose-power
about: New voters lost their unsynced Raft directories in a power cut, and the swarm never had a leader again (one-leader-at-last).
seed: 159
duration: 35m
until_stable: true
world: {links: [{from: cart-4, to: all, latency: 20ms, jitter: 0s}]}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
  - {name: tug, model: mk2, labels: {zone: b}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 64KiB}
  - version: "1"
    component: fleet-config
    settings: [{name: ID, value: fleet}, {name: TOKEN, value: hidden, secret: true}]
  - version: "2"
    component: fleet-config
    settings:
      - {name: ID, value: fleet}
      - {name: TOKEN, value: hidden, secret: true}
      - {name: SPEED, value: "2"}
story:
  - at: 7m
    timeout: 45s
    ship: {version: fleet-config/1, waves: [100%], soak: 20s, install_deadline: 2m}
  - after: wave fleet-config/1
    timeout: 45s
    ship: {version: "1.1", waves: [100%], soak: 2s, install_deadline: 30s}
  - {after: started 1.1 + 5s, timeout: 45s, genesis: {voters: 1}}
  - after: wave 1.1
    timeout: 45s
    ship: {version: fleet-config/2, waves: [50%, 100%], install_deadline: 2m}
faults:
  - {at: 45s, pick: cart-5, switch_off: {}}
  - {when: wave fleet-config/2 + 5s, timeout: 8m, for: 1m30s, pick: random 2, loss: {rate: 30%}}
  - when: trial fleet-config/2 + 1s
    timeout: 8m
    for: 40s
    pick: majority of voters
    loss: {rate: 30%, burst: 5, to: laptop}
  - {when: canary 1.1, timeout: 8m, pick: random 1 of canaries, crash: {}}
  - when: started fleet-config/1 + 1s
    timeout: 8m
    pick: cart-2
    spread: 10s
    crash: {restart: 1m30s}
  - {when: armed 1.1 + 5s, timeout: 8m, pick: leader, power_cut: {}}
  - {when: committed 1.1 + 5s, timeout: 8m, pick: robots but leader, power_cut: {restart: 1m30s}}
  - {when: done fleet-config/2, timeout: 8m, for: 3s, pick: random 50%, behave: {release: "1.1"}}
