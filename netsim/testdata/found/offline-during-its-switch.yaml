name: offline-during-its-switch
about: >
  A robot goes offline after it has reported a trial, but before it has reported that the release runs. The rollback
  did not count it as pending (exit-code-is-true).
seed: 50149
duration: 35m
until_stable: true
world:
  voters: {count: 3}
  sites: [{name: depot, mtu: 1380B, label: true}, {name: home, nat: true}]
  nat_timeout: 1m
fleet:
  - {name: cart, count: 2, model: mk1, labels: {zone: a}, device: {slow: 20, switch: 2s}}
  - {name: tug, model: mk2, labels: {zone: a}, radio: wifi, site: depot}
operators:
  - {name: laptop, site: depot}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 64KiB}
  - {version: "1.2", size: 64KiB}
  - version: "1"
    component: fleet-config
    settings: [{name: ID, value: fleet}, {name: TOKEN, value: hidden, secret: true}]
  - version: "2"
    component: fleet-config
    settings:
      - {name: ID, value: fleet}
      - {name: TOKEN, value: hidden, secret: true}
      - {name: SPEED, value: "2", component: app}
story:
  - after: joined + 20s
    timeout: 45s
    ship:
      version: fleet-config/1
      waves: [100%]
      only: robots but tug-1
      soak: 2s
      batch: 50%
      install_deadline: 30s
  - after: done fleet-config/1
    timeout: 45s
    ship: {version: "1.1", waves: [100%], only: cart-1 cart-2, batch: 2, install_deadline: 2m}
  - after: done 1.1
    timeout: 45s
    ship: {version: "1.2", waves: [100%], only: robots but cart-1, batch: 2, install_deadline: 30s}
  - after: done 1.2
    timeout: 45s
    ship:
      version: fleet-config/2
      waves: [20%, 50%, 100%]
      only: robots but cart-1
      batch: 1
      install_deadline: 30s
  - {after: canary fleet-config/2 + 1s, timeout: 45s, rollback: {reason: wrong}}
faults:
  - {when: fetching 1.1 + 1s, timeout: 2m, for: 1m30s, pick: robots, clog: {}}
  - when: joined
    timeout: 2m
    for: 1m30s
    pick: canaries
    bandwidth: {factor: 10%, direction: out}
  - {when: joined, timeout: 2m, for: 15s, pick: laptop, bandwidth: {factor: 2%, direction: in}}
  - {at: 1m, for: 40s, pick: cart-1, relocate: {site: depot}}
  - {at: 1m, move_voters: {}}
  - {at: 1m30s, pick: tug-1, switch_off: {}}
