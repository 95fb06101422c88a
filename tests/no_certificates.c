/* SPDX-License-Identifier: Apache-2.0 */
/*
 * no_certificates: Criterion shows differences with libgit2, which reads all certificates of this machine when it
 * begins: in the process of each test, for longer than most tests take. Here it is told that there is no such file.
 */
int mbedtls_x509_crt_parse_file(void *chain, const char *path);

__attribute__((visibility("default"))) int mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
	(void)chain;
	(void)path;
	return -0x3e00; /* MBEDTLS_ERR_PK_FILE_IO_ERROR */
}
