# ansible-playbook -i INVENTORY ansible.yaml -e deb=starling_1.0.0_arm64.deb -e invite=invite.json
# Put both files next to this playbook, or pass absolute paths.
# If a systemd unit already runs the robot's program, add -e unit=nav.service.
- name: Install Starling and join the swarm
  hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: Copy the package
      ansible.builtin.copy: {src: "{{ deb }}", dest: /var/cache/apt/archives/starling.deb, mode: "0644"}
    - name: Install the package
      ansible.builtin.apt: {deb: /var/cache/apt/archives/starling.deb}
    - name: Join the swarm, now or as soon as the operator's node is reachable
      ansible.builtin.command:
        argv: [starling, join, "-", --service, --adopt, "{{ unit | default('none') }}"]
        stdin: "{{ lookup('file', invite) | string }}"
        creates: /var/lib/starling/membership
      no_log: true # otherwise Ansible writes the invite to the robot's system log
      register: joined
      failed_when: false # no_log would hide the error, so the next task shows it
    - name: Report a failure to join
      ansible.builtin.fail: {msg: "{{ joined.stderr | default('') or joined.msg }}"}
      when: joined.rc | default(1) != 0
