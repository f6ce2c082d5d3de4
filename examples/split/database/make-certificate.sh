#!/bin/sh
# Makes a database host's key and certificate in the folder NAME. The first run also makes the CA, ca.pem and ca.key:
#
#   sh make-certificate.sh db1.example 192.0.2.31
#
# Every certificate of this CA controls etcd and Patroni, so use it for nothing else, and keep ca.key off the hosts.
set -eu
name=${1:?name the host} address=${2:?give its address}
umask 077
create() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 "$@"; }

[ -e ca.key ] || [ -e ca.pem ] || create -subj "/CN=Ordain database CA" -keyout ca.key -out ca.pem
mkdir "$name"
create -subj "/CN=$name" -CA ca.pem -CAkey ca.key -keyout "$name/host.key" -out "$name/host.pem" \
    -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext "subjectAltName=DNS:$name,IP:$address"
cp ca.pem "$name"
