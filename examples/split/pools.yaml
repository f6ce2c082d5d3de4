# Two BIND servers, each of which transfers from both mdns.
# Give each `try-tcp-refresh no;` in named.conf, so that the workers can turn it from a frozen mdns.
- name: default
  id: 794ccc2c-d751-44fe-b57f-8894c9f5c842
  ns_records:
    - { hostname: ns1.example.net., priority: 1 }
    - { hostname: ns2.example.net., priority: 2 }
  nameservers:
    - { host: 198.51.100.1, port: 53 }
    - { host: 198.51.100.2, port: 53 }
  targets:
    - type: bind9
      masters: [{ host: 192.0.2.21, port: 5354 }, { host: 192.0.2.22, port: 5354 }]
      options: { host: 198.51.100.1, port: 53, rndc_host: 198.51.100.1, rndc_port: 953, rndc_key_file: /etc/ordain/ns1.key }
    - type: bind9
      masters: [{ host: 192.0.2.21, port: 5354 }, { host: 192.0.2.22, port: 5354 }]
      options: { host: 198.51.100.2, port: 53, rndc_host: 198.51.100.2, rndc_port: 953, rndc_key_file: /etc/ordain/ns2.key }
