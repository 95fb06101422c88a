/* SPDX-License-Identifier: Apache-2.0 */
/*
 * no_certificates: speeds up the start of each test. Criterion initialises libgit2, which would load all CA
 * certificates of this machine and take longer than most tests. This stub makes the loading fail at once.
 */
int mbedtls_x509_crt_parse_file(void *chain, const char *path);

__attribute__((visibility("default"))) int mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
	(void)chain;
	(void)path;
	return -0x3e00; /* MBEDTLS_ERR_PK_FILE_IO_ERROR */
}
